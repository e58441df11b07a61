/* Exits with a fatal error when the member cannot start. */
#ifndef SERVER_STARTUP_REFUSE_H
#define SERVER_STARTUP_REFUSE_H

/* Ends the process with what is wrong, with which file or folder, and why; advice: what would be right, NULL = it is
 * plain. */
__attribute__((noreturn)) void refuse_start(const char *what, const char *path, const char *reason, const char *advice);

#endif
