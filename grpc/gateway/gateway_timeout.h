/* Parses Grpc-Timeout as grpc-gateway does: unlike gRPC, it allows a sign and any number of digits. */
#ifndef GRPC_GATEWAY_GATEWAY_TIMEOUT_H
#define GRPC_GATEWAY_GATEWAY_TIMEOUT_H

#include "base/net/http/http1.h"

/* False: it is none. *timeout_ms is UINT64_MAX without one, 0 when it is over already. */
bool gateway_timeout(struct http1_request *request, uint64_t *timeout_ms);

#endif
