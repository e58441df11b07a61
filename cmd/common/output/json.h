/* Encodes messages as Go's encoding/json encodes etcd's generated structs. Fields keep their order and their .proto
 * names. 64-bit integers and enums are numbers, bytes are base64, empty fields are omitted, and HTML characters are
 * escaped. The JSON gateway uses a different encoding, protobuf's canonical JSON. */
#ifndef CMD_COMMON_OUTPUT_JSON_H
#define CMD_COMMON_OUTPUT_JSON_H

#include "base/bytes.h"
#include <protobuf-c/protobuf-c.h>

void json_message(struct buffer *out, const ProtobufCMessage *message);
/* Appends only the fields, each followed by a comma, for Go structs that embed a header. */
void json_fields(struct buffer *out, const ProtobufCMessage *message);

#endif
