/* A reader for the flat protobuf messages in the WAL and in peer messages: one field at a time, without recursion or
 * allocation. Unknown fields (including a known number with the wrong wire type) are returned like any other, and
 * the caller skips them, as Go's decoder does. Groups are rejected. */
#ifndef BASE_PB_WIRE_H
#define BASE_PB_WIRE_H

#include "base/bytes.h"

enum { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

struct wire_field {
    uint32_t tag;       /* number << 3 | wire type: compare with WIRE_TAG */
    uint64_t number;    /* value of a varint or fixed64 field; 0 for fixed32 */
    struct bytes bytes; /* content of a WIRE_BYTES field, a view; its data pointer is never NULL */
};

#define WIRE_TAG(number, type) ((uint32_t)(number) << 3 | (type))

/* Consumes the next field of *in. Returns 1 for a field, 0 at the end, or -1 for malformed input. */
int wire_next(struct bytes *in, struct wire_field *out);

/* Writers. Each returns the bytes written. */
static inline size_t wire_put_number(uint8_t *p, uint32_t number, uint64_t value)
{
    size_t n = varint_put(p, WIRE_TAG(number, WIRE_VARINT));
    return n + varint_put(p + n, value);
}

static inline size_t wire_put_head(uint8_t *p, uint32_t number, size_t len)
{
    size_t n = varint_put(p, WIRE_TAG(number, WIRE_BYTES));
    return n + varint_put(p + n, len);
}

void wire_append_number(struct buffer *out, uint32_t number, uint64_t value);
void wire_append_bytes(struct buffer *out, uint32_t number, struct bytes value);

#endif
