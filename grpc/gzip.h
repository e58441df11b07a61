/* gzip (RFC 1952) for complete messages, with a limit on the decompressed size. */
#ifndef GRPC_GZIP_H
#define GRPC_GZIP_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"

/* Appends the decompressed data to out. Returns ERR_REQUEST_TOO_LARGE as soon as the data exceeds limit. Returns
 * ERR_MALFORMED for corrupt input, with grpc-go's text in *reason (static or in the arena; both may be NULL). */
int gzip_unpack(struct bytes in, size_t limit, struct buffer *out, struct arena *arena, const char **reason);
/* Compresses `in` and appends the result to out. */
void gzip_pack(struct bytes in, struct buffer *out);

#endif
