/* --auth-token: tokens that are signed (JWT, RFC 7519), so that each member knows by itself whose they are:
 *
 *     jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=5m
 *
 * They say a user's name and the revision of users and permissions that they were made at; when that has changed, a
 * client needs a new one. */
#ifndef SERVER_SECURITY_TOKEN_SIGNER_H
#define SERVER_SECURITY_TOKEN_SIGNER_H

#include "kv/auth/auth.h"

/* *out: NULL for "simple"; token_signer_free. Returns NULL, or what is wrong with the text and what would be right, in
 * the arena. */
const char *token_signer_open(const char *option, struct arena *arena, struct auth_signer **out);
void token_signer_free(struct auth_signer *face); /* NULL is allowed */

#endif
