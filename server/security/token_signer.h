/* Signed auth tokens (JWT, RFC 7519), which every member can verify locally. --auth-token configures them:
 *
 *     jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=5m
 *
 * A token contains the user name and the auth revision at which it was issued. After the auth revision changes, the
 * client needs a new token. */
#ifndef SERVER_SECURITY_TOKEN_SIGNER_H
#define SERVER_SECURITY_TOKEN_SIGNER_H

#include "kv/auth/auth.h"

/* Sets *out, which is NULL for "simple"; free it with token_signer_free. Returns NULL, or an error in the arena. */
const char *token_signer_open(const char *option, struct arena *arena, struct auth_signer **out);
/* Says which tokens the member issues and accepts, without any secret. face may be NULL. */
const char *token_signer_describe(const struct auth_signer *face, struct arena *arena);
void token_signer_free(struct auth_signer *face); /* NULL is allowed */

#endif
