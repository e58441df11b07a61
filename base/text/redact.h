/* Hides the secrets in a URL. Every URL that a user supplied goes through redact_url before it is printed or logged. */
#ifndef BASE_TEXT_REDACT_H
#define BASE_TEXT_REDACT_H

#include "base/arena.h"

#define REDACTED "xxxxx" /* as in Go's URL.Redacted */

/* Replaces the user name and password, and the query, which may hold a signature or a session token. The query of an
 * s3:// URL is kept if it has only kedge's own settings. Text that is not a URL, such as a file name, is unchanged. */
const char *redact_url(struct arena *arena, const char *text);
/* The value of a client's flag, without the secret in --password, --auth-jwt-token, --user or a URL. */
const char *redact_flag(struct arena *arena, const char *name, const char *value);
/* True for a URL such as "https://user:password@host". */
bool redact_url_has_userinfo(const char *text);

#endif
