/* Reads a password from a prompt or from standard input. Surrounding whitespace is stripped, as in etcdctl. The
 * result is "" if there is no password. */
#ifndef CMD_COMMON_PASSWORD_H
#define CMD_COMMON_PASSWORD_H

#include "base/arena.h"

/* Prompts for a password without echoing it. */
const char *password_ask(struct arena *arena, const char *prompt);
/* The next line of standard input. */
const char *password_read(struct arena *arena);

#endif
