/* Converts a large response from protobuf to JSON, one slice per loop iteration, so that the gateway neither buffers
 * all of it nor blocks the core. Fields must be in ascending order, as in all of kedge's responses. */
#ifndef GRPC_GATEWAY_GATEWAY_STREAM_H
#define GRPC_GATEWAY_GATEWAY_STREAM_H

#include "base/net/http/http1.h"
#include "base/net/loop.h"
#include "grpc/call.h"

struct gateway_stream;

/* Responds with a chunked JSON body, converted from the `length` encoded bytes that `source` supplies. Calls
 * source->end exactly once. If the source fails, the body is truncated. */
struct gateway_stream *gateway_stream_begin(struct http1_request *request, const ProtobufCMessageDescriptor *type,
                                            uint64_t length, struct call_source *source, void (*on_end)(void *owner),
                                            void *owner);
/* Call it when the source has data again. */
void gateway_stream_ready(struct gateway_stream *stream);
/* Aborts the response, for example at a deadline, and calls on_end. */
void gateway_stream_cut(struct gateway_stream *stream);

#endif
