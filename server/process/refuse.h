/* Exits with a fatal error when the member cannot start. */
#ifndef SERVER_PROCESS_REFUSE_H
#define SERVER_PROCESS_REFUSE_H

/* Logs what failed, the path and the cause, then exits. advice is the fix, or NULL if it is obvious. */
__attribute__((noreturn)) void refuse_start(const char *what, const char *path, const char *reason, const char *advice);

#endif
