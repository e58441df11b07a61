/* The flags --user, --password and --auth-jwt-token of the command-line tools. */
#ifndef CMD_COMMON_LOGIN_H
#define CMD_COMMON_LOGIN_H

#include "base/cli/cli.h"
#include "grpc/client/client_login.h"

struct session;

/* Reads the flags; with the prefix "dest-", --dest-user and --dest-password. Prompts for a missing password. */
void login_read_flags(struct cli_call *call, const char *prefix, const char *prompt, struct login *out);
/* Gets the session's token now, so that a wrong password is reported as such. Returns NULL or the error. */
const char *login_begin(struct session *session);

#endif
