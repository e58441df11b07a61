/* The gRPC metadata of a client's call that the proxy forwards to the members. */
#ifndef SERVER_PROXY_METADATA_H
#define SERVER_PROXY_METADATA_H

#include "grpc/call.h"
#include "grpc/client/client.h"

#define METADATA_MAX 8
/* All metadata that the members use, or only the part that identifies the client. Both return the count. */
size_t metadata_of(const struct call *call, struct client_metadata out[METADATA_MAX]);
size_t metadata_identity(const struct call *call, struct client_metadata out[METADATA_MAX]);

#endif
