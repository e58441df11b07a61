/* Simple tokens (mvcc.md "Auth"). The log assigns them on all members; each member expires a token that has not been
 * used there for a while. They are kept in memory only and do not survive a restart. Clients that authenticate for
 * every request can create hundreds of thousands, so no function here scans them all. */
#ifndef KV_AUTH_TOKEN_H
#define KV_AUTH_TOKEN_H

#include "base/containers/keymap.h"

#define TOKEN_PREFIX_LETTERS 16
#define TOKEN_TTL_MS ((uint64_t)300000) /* --auth-token-ttl */

struct tokens;

struct tokens *tokens_new(uint64_t ttl_ms, uint64_t hash_seed); /* ttl_ms 0 = TOKEN_TTL_MS */
void tokens_free(struct tokens *tokens);                        /* NULL is allowed */

/* The serial number of the newest token; 0 = none was assigned yet. */
uint64_t tokens_serial(const struct tokens *tokens);
void tokens_assign(struct tokens *tokens, struct bytes text, const char *user, uint64_t now_ms);
bool tokens_have(struct tokens *tokens, struct bytes text);
/* Returns the token's user (valid until the table changes) and its serial number, and restarts its TTL. NULL if the
 * token is unknown or expired. */
const char *tokens_use(struct tokens *tokens, struct bytes text, uint64_t now_ms, uint64_t *serial);
/* Removes a few expired tokens. */
void tokens_tidy(struct tokens *tokens, uint64_t now_ms);

#endif
