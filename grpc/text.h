/* The formats of gRPC header values: timeouts, percent-encoded messages and numbers. */
#ifndef GRPC_TEXT_H
#define GRPC_TEXT_H

#include "base/arena.h"
#include "base/bytes.h"
#include <sys/types.h>

/* Parses grpc-timeout (1-8 digits and one of H M S m u n) into nanoseconds, saturating. Returns 0 or ERR_INVALID. */
int text_timeout(struct bytes value, uint64_t *timeout_ns);
/* Formats a grpc-timeout value. Returns its length, which is at most 10 bytes. */
size_t text_put_timeout(char *out, uint64_t timeout_ms);

/* Encodes '%' and bytes outside ' '..'~' as %XX, for grpc-message. Returns `text` itself or a copy in the arena. */
struct bytes text_percent_encode(struct bytes text, struct arena *arena);
/* Invalid escapes stay as they are (gRPC's rule). */
struct bytes text_percent_decode(struct bytes text, struct arena *arena);

/* Go's %q of a byte string, into the arena: "\"…\"" with quotes, backslash and non-printables escaped. */
struct bytes text_quote(struct bytes text, struct arena *arena);

/* Validates the value of a "-bin" header: base64, with or without padding. Returns -1 if it is valid, or the error
 * offset that Go's decoder reports. */
ssize_t text_binary_fault(struct bytes value);

#endif
