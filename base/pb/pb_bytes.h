/* Converts between kedge's byte strings and protobuf-c's. Neither function copies the bytes. */
#ifndef BASE_PB_PB_BYTES_H
#define BASE_PB_PB_BYTES_H

#include "base/bytes.h"
#include <protobuf-c/protobuf-c.h>

static inline struct bytes pb_bytes(ProtobufCBinaryData data)
{
    return bytes_of(data.data, data.len);
}

static inline ProtobufCBinaryData pb_binary(struct bytes b)
{
    return (ProtobufCBinaryData){.len = b.len, .data = (uint8_t *)b.data};
}

#endif
