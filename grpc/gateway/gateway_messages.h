/* The gateway's response for a server-streaming method: one JSON line per message (http.tsv: {"result":...}, and
 * {"error":...} if the call fails). */
#ifndef GRPC_GATEWAY_GATEWAY_MESSAGES_H
#define GRPC_GATEWAY_GATEWAY_MESSAGES_H

#include "base/net/http/http1.h"
#include "grpc/call.h"
#include "grpc/gateway/json_transcode.h"

/* Starts the response body. Call it before the first gateway_messages_write. */
void gateway_messages_begin(struct http1_request *request);
/* Writes one message of this type, given as the parts of its protobuf encoding. */
void gateway_messages_write(struct http1_request *request, const ProtobufCMessageDescriptor *type,
                            const struct call_part *parts, size_t count);
/* Writes messages that have gRPC's prefix. The last one may be incomplete after its prefix. `rest` (zeroed at first)
 * then has its state, and the next call continues it. */
void gateway_messages_write_framed(struct http1_request *request, const ProtobufCMessageDescriptor *type,
                                   struct json_transcoder *rest, struct bytes in);
/* Ends the response, with an error line unless code is GRPC_OK. If the body has not begun, that line is the whole
 * response, with HTTP status `status`. */
void gateway_messages_end(struct http1_request *request, bool begun, int status, enum grpc_code code, const char *text);

#endif
