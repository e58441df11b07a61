/* Keys that sign and verify JWTs (RFC 7518): HS, RS, PS and ES with 256, 384 or 512 bits, and EdDSA. */
#ifndef SERVER_SECURITY_TOKEN_KEY_H
#define SERVER_SECURITY_TOKEN_KEY_H

#include "base/arena.h"
#include "base/bytes.h"

struct token_key;

/* method is a name such as "RS256". The files are PEM, except for HS, whose private file is the raw secret; "" = not
 * given. Without a private key, tokens can only be verified. On error, returns NULL with the cause and the fix in
 * *reason (in the arena). */
struct token_key *token_key_open(const char *method, const char *public_file, const char *private_file,
                                 struct arena *arena, const char **reason);
void token_key_free(struct token_key *key); /* NULL is allowed */

const char *token_key_method(const struct token_key *key);
/* The start of the public key's SHA-256, in hexadecimal. "" for HS: any hash of a secret would help to guess it. */
const char *token_key_fingerprint(const struct token_key *key);
/* These two run on any thread. */
bool token_key_can_sign(const struct token_key *key);
/* Appends the signature of the text. */
void token_key_sign(const struct token_key *key, struct bytes text, struct buffer *signature);
bool token_key_check(const struct token_key *key, struct bytes text, struct bytes signature);

#endif
