/* Descriptor-driven conversion between protobuf messages and the gateway's JSON (grpc.md "JSON gateway"). */
#ifndef GRPC_GATEWAY_JSON_H
#define GRPC_GATEWAY_JSON_H

#include "base/arena.h"
#include "base/bytes.h"
#include <protobuf-c/protobuf-c.h>

/* Nested messages. The default --max-txn-ops allows 128 nested transactions, which take two levels each. */
#define JSON_MAX_DEPTH 300

/* Converts the first JSON value in `body` to protobuf and appends it to out. Like etcd's gateway, it ignores the rest.
 * Accepts field names as in the .proto or in lowerCamelCase, integers as numbers or strings, bytes in either base64
 * alphabet, enums by name or number, and null for "not set". Ignores unknown fields and enum names. Empty text is an
 * empty message. Rejects a duplicate field, and two fields of one oneof. Returns 0, or ERR_INVALID with etcd's text in
 * *reason (in the arena). If type is NULL, only the syntax is checked. */
int json_parse_message(const ProtobufCMessageDescriptor *type, struct bytes body, struct buffer *out,
                       struct arena *arena, const char **reason);
/* Like json_parse_message, and sets *length to the end of the first value, or to 0 if there is only white space. */
int json_parse_first(const ProtobufCMessageDescriptor *type, struct bytes body, struct buffer *out, size_t *length,
                     struct arena *arena, const char **reason);

/* Appends the message as JSON: names as in the .proto, defaults left out, 64-bit integers as strings, bytes as base64,
 * enums by name. */
void json_print_message(const ProtobufCMessage *message, struct buffer *out);
void json_print_string(struct bytes text, struct buffer *out); /* quoted and escaped */

#endif
