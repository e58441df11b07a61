/* The gRPC metadata of a client's call that the proxy forwards to the members. */
#ifndef SERVER_PROXY_METADATA_H
#define SERVER_PROXY_METADATA_H

#include "grpc/call.h"
#include "grpc/client/client.h"

#define METADATA_MAX 8
/* All metadata that the members use. These functions return the count. */
size_t metadata_as_sent(const struct call *call, struct client_metadata out[METADATA_MAX]);
/* The same, and a header with which no certificate names the user. */
size_t metadata_of(const struct call *call, struct client_metadata out[METADATA_MAX]);
/* Only the part that identifies the client. */
size_t metadata_identity(const struct call *call, struct client_metadata out[METADATA_MAX]);

#endif
