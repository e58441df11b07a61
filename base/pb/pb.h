/* Decodes untrusted protobuf, and encodes messages. protobuf-c has no depth limit and does not check UTF-8, so an
 * iterative, descriptor-driven scan checks depth, lengths, counts, wire types and UTF-8 before anything is unpacked
 * (architecture.md, law 7). Unpacked messages are allocated from the call's arena and freed with it.
 *
 * Memory use is proportional to the input, whose size the receiver limits. There is no fixed limit because a
 * response, or the events of one deletion, may contain millions of keys. */
#ifndef BASE_PB_PB_H
#define BASE_PB_PB_H

#include "base/arena.h"
#include "base/bytes.h"
#include <protobuf-c/protobuf-c.h>

struct pb_limits {
    unsigned depth;  /* nested messages; 0 = 10,000, as Go's decoder */
    size_t elements; /* total fields, including nested ones; 0 = one per byte of input */
};

/* Why decoding failed. `reason` is a static string, with etcd's wording where it has one (grpc.md "unparsable
 * protobuf"): "proto: cannot parse invalid wire-format data", "string field contains invalid UTF-8". */
struct pb_fault {
    const char *reason;
    size_t offset; /* in the input */
};

/* 0, or ERR_MALFORMED with *fault filled (fault may be NULL). Unknown fields are allowed and skipped. */
int pb_scan(const ProtobufCMessageDescriptor *type, struct bytes in, struct pb_limits limits, struct pb_fault *fault);

/* Validates and decodes into the arena. Returns NULL for invalid input. The result never points into `in`, so the
 * caller may free that. Never call protobuf_c_message_free_unpacked on the result. */
ProtobufCMessage *pb_unpack(const ProtobufCMessageDescriptor *type, struct bytes in, struct arena *arena,
                            struct pb_fault *fault);
/* Like pb_unpack, but fails at the first field that exceeds the limits. */
ProtobufCMessage *pb_unpack_within(const ProtobufCMessageDescriptor *type, struct bytes in, struct pb_limits limits,
                                   struct arena *arena, struct pb_fault *fault);

/* An incremental pb_unpack. The unpacker is allocated in the arena, and `in` must stay valid while it is used. A step
 * decodes at most `budget` fields; a packed list counts as one. It returns 1 if fields remain (*message is then
 * partial), 0 if *message is complete, or ERR_MALFORMED. */
struct pb_unpacker;
struct pb_unpacker *pb_unpacker_new(const ProtobufCMessageDescriptor *type, struct bytes in, struct arena *arena);
int pb_unpacker_step(struct pb_unpacker *unpacker, size_t budget, ProtobufCMessage **message, struct pb_fault *fault);

/* How many bytes a value of this type takes in its struct, and so in an array of a repeated field. */
static inline size_t pb_value_size(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return 8;
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    default:
        return 4;
    }
}
_Static_assert(sizeof(protobuf_c_boolean) == 4 && sizeof(int) == 4, "booleans and enums are as long as an int32");

/* pb_size returns the encoded size, and pb_write encodes into exactly that many bytes. The output matches protobuf-c's:
 * fields in ascending order, proto3 zero values omitted, unknown fields last. */
size_t pb_size(const ProtobufCMessage *message);
void pb_write(const ProtobufCMessage *message, uint8_t *out, size_t size);

/* Returns true if this non-repeated field would be encoded. */
bool pb_is_set(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message);

/* pb_pack encodes into the arena. pb_append encodes at the end of a buffer. */
struct bytes pb_pack(const ProtobufCMessage *message, struct arena *arena);
void pb_append(struct buffer *out, const ProtobufCMessage *message);

/* An incremental pb_pack. The message must stay valid and unchanged meanwhile. A step encodes about `budget` messages
 * and fields (each 256 bytes count as one more), but never splits a list of scalars or strings. It returns true once
 * the result is in the arena. */
struct pb_packer;
struct pb_packer *pb_packer_new(const ProtobufCMessage *message, struct arena *arena);
bool pb_packer_step(struct pb_packer *packer, size_t budget);
struct bytes pb_packer_bytes(const struct pb_packer *packer);
void pb_packer_free(struct pb_packer *packer);

/* Returns true for valid UTF-8 (RFC 3629: no surrogates, no overlong forms, at most U+10FFFF). */
bool utf8_valid(struct bytes text);

#endif
