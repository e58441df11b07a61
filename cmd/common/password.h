/* Passwords that people type, and those that scripts write to standard input. Without the blanks around them, as etcdctl
 * takes them. "" when there is none. */
#ifndef CMD_COMMON_PASSWORD_H
#define CMD_COMMON_PASSWORD_H

#include "base/arena.h"

/* Asks for one, and does not show what is typed. */
const char *password_ask(struct arena *arena, const char *prompt);
/* The next line of standard input. */
const char *password_read(struct arena *arena);

#endif
