/* /debug/vars on the client port: the Raft status in etcd's format (beside.md "Listeners and process"). */
#ifndef GRPC_HTTP_DEBUG_ENDPOINT_H
#define GRPC_HTTP_DEBUG_ENDPOINT_H

#include "base/net/http/http1.h"
#include "core/core.h"

void debug_endpoint(struct core *core, struct http1_request *request);

#endif
