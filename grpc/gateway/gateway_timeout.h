/* Parses Grpc-Timeout as grpc-gateway does: unlike gRPC, it allows a sign and any number of digits. */
#ifndef GRPC_GATEWAY_GATEWAY_TIMEOUT_H
#define GRPC_GATEWAY_GATEWAY_TIMEOUT_H

#include "base/net/http/http1.h"

/* Returns false if the header is invalid. *timeout_ms is UINT64_MAX if there is no timeout, and 0 if it has expired. */
bool gateway_timeout(struct http1_request *request, uint64_t *timeout_ms);

#endif
