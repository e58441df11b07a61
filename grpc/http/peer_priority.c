#include "grpc/http/peer_priority.h"

void peer_priority_handle(struct core *core, struct http1_request *request)
{
    (void)core;
    (void)request;
}
