/* The signals that end a program from outside, for those that have something to do or to say before. */
#ifndef CMD_COMMON_SIGNALS_H
#define CMD_COMMON_SIGNALS_H

#include <signal.h>

/* Calls the handler at SIGINT, SIGTERM and SIGHUP, but for what a shell or nohup has set to be ignored. A handler that
 * raises the signal once more at its end lets it do what it always does, so that the parent sees what ended the
 * program. */
void signals_catch(void (*handler)(int number));

/* Ends that: they do again what they always do. */
void signals_release(void (*handler)(int number));

/* Holds them back, and lets them come again. */
void signals_block(sigset_t *before);
void signals_unblock(const sigset_t *before);

#endif
