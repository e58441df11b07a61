/* The LeaseKeepAlive stream. */
#ifndef GRPC_SERVICE_LEASE_KEEPALIVE_H
#define GRPC_SERVICE_LEASE_KEEPALIVE_H

#include "grpc/call.h"

/* For call_route.open; `service` is the struct services. */
void lease_keepalive_open(void *service, struct call *call);

#endif
