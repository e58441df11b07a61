/* GET /kedge/priority on the peer port: what a leader needs to know to choose a better leader. */
#ifndef GRPC_HTTP_PEER_PRIORITY_H
#define GRPC_HTTP_PEER_PRIORITY_H

#include "base/net/http/http1.h"
#include "core/core.h"

void peer_priority_handle(struct core *core, struct http1_request *request);

#endif
