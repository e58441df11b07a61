/* Formats a request as etcd logs it: Go's compact protobuf text, with sizes in place of values. */
#ifndef BASE_PB_PB_TEXT_H
#define BASE_PB_PB_TEXT_H

#include "base/bytes.h"
#include <protobuf-c/protobuf-c.h>

/* key:"a" value_size:3 , with a space behind each field. Repeated messages stand in one pair of brackets, as etcd has
 * them in a txn: success:<request_put:<key:"a" value_size:3 >>. Passwords are left out. Ends with "..." when it would
 * take more than about max_bytes: requests may have megabytes. */
void pb_text(const ProtobufCMessage *message, struct buffer *out, size_t max_bytes);

#endif
