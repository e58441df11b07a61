/* Converts a large response from protobuf to JSON, one slice per loop iteration, so that the gateway neither buffers
 * all of it nor blocks the core. Fields must be in ascending order, as in all of kedge's responses. */
#ifndef GRPC_GATEWAY_GATEWAY_STREAM_H
#define GRPC_GATEWAY_GATEWAY_STREAM_H

#include "base/net/http/http1.h"
#include "base/net/loop.h"
#include "grpc/call.h"

struct gateway_stream;

/* Answers the request with the message of `length` encoded bytes that come from `source`, as a chunked body. Ends the
 * source exactly once. A source that fails cuts the body off. */
struct gateway_stream *gateway_stream_begin(struct http1_request *request, const ProtobufCMessageDescriptor *type,
                                            uint64_t length, struct call_source *source, void (*on_end)(void *owner),
                                            void *owner);
/* The source has something again. */
void gateway_stream_ready(struct gateway_stream *stream);
/* The body is cut off here (a deadline); on_end comes. */
void gateway_stream_cut(struct gateway_stream *stream);

#endif
