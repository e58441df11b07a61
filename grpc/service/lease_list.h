/* The potentially large Lease responses: LeaseLeases, and the keys of LeaseTimeToLive. They are collected
 * incrementally and sent as the client reads. Call these after the call's read barrier; they then own the call and
 * end it. */
#ifndef GRPC_SERVICE_LEASE_LIST_H
#define GRPC_SERVICE_LEASE_LIST_H

#include "grpc/service/services.h"

void lease_list_leases(struct services *services, struct call *call);
/* Call it only on the leader, because the TTLs come from the leader's clock. */
void lease_list_keys(struct services *services, struct call *call, int64_t id, int64_t ttl_s, int64_t granted_ttl_s);

#endif
