/* Formats a request as etcd logs it: Go's compact protobuf text, with sizes in place of values. */
#ifndef BASE_PB_PB_TEXT_H
#define BASE_PB_PB_TEXT_H

#include "base/bytes.h"
#include <protobuf-c/protobuf-c.h>

/* The format is `key:"a" value_size:3 `, with a space after each field. As in etcd's txn logs, repeated messages share
 * one pair of brackets: success:<request_put:<key:"a" value_size:3 >>. Passwords are omitted. Requests can be megabytes
 * long, so the output is cut with "..." after about max_bytes. */
void pb_text(const ProtobufCMessage *message, struct buffer *out, size_t max_bytes);

#endif
