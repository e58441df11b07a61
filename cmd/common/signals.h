/* Termination signal handling for commands that must clean up or print something before they exit. */
#ifndef CMD_COMMON_SIGNALS_H
#define CMD_COMMON_SIGNALS_H

#include <signal.h>

/* Installs the handler for SIGINT, SIGTERM and SIGHUP, except for signals that a shell or nohup has set to be
 * ignored. If the handler re-raises the signal, the default action runs, so the parent sees which signal ended the
 * process. */
void signals_catch(void (*handler)(int number));

/* Restores the default actions. */
void signals_release(void (*handler)(int number));

/* Block these signals, and restore the previous signal mask. */
void signals_block(sigset_t *before);
void signals_unblock(const sigset_t *before);

#endif
