/* Maps gateway paths to gRPC methods, and gRPC codes to HTTP status codes. A new method gets its path here. */
#ifndef GRPC_GATEWAY_GATEWAY_ROUTES_H
#define GRPC_GATEWAY_GATEWAY_ROUTES_H

#include "base/bytes.h"
#include "base/error.h"
#include <protobuf-c/protobuf-c.h>

struct gateway_route {
    const char *path, *method;
    const ProtobufCMessageDescriptor *request;
};

/* Returns NULL if no route has this path. */
const struct gateway_route *gateway_find(struct bytes path);

/* The HTTP status that corresponds to a gRPC code. */
int gateway_status(enum grpc_code code);

#endif
