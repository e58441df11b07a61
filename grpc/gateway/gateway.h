/* The JSON gateway (etcd's grpc-gateway): serves POST /v3/... by calling the gRPC services (grpc.md "JSON gateway"). */
#ifndef GRPC_GATEWAY_GATEWAY_H
#define GRPC_GATEWAY_GATEWAY_H

#include "base/net/http/http1.h"
#include "grpc/server.h"

struct gateway {
    struct server *server;    /* the server whose routes are called */
    size_t max_receive_bytes; /* maximum protobuf size of a request, as in server_options */
    /* As in server_options. */
    int (*intercept)(void *owner, struct call *call);
    int (*check)(const void *owner, const ProtobufCMessage *request);
    void (*observe)(void *owner, const struct call *call, enum grpc_code code, struct bytes text, size_t sent_bytes);
    /* Returns true if client certificates identify users. Gateway clients must then use a token. NULL = false. */
    bool (*by_certificate)(void *owner);
    void *owner;
    struct gateway_clients *clients; /* NULL = calls are not counted per client */
};

/* The longest JSON body that can encode a request of max_receive_bytes, for http1_options.max_body_bytes. Base64 adds a
 * third, and 1 MiB covers field names and punctuation. */
static inline size_t gateway_body_bytes(size_t max_receive_bytes)
{
    return max_receive_bytes / 3 * 4 + (size_t)1024 * 1024;
}

/* A handler for struct pages. Returns false if the path is not below /v3/ or /v3beta/. */
bool gateway_handle(void *gateway, struct http1_request *request);

#endif
