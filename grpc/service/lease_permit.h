/* Checks whether the caller has permission on all keys attached to a lease. The check runs once this member has
 * applied everything committed before the request. It is incremental because a lease can have very many keys. */
#ifndef GRPC_SERVICE_LEASE_PERMIT_H
#define GRPC_SERVICE_LEASE_PERMIT_H

#include "grpc/service/services.h"

/* Embed it in the owner's struct, zeroed and with `done` set. */
struct lease_permit {
    void (*done)(struct lease_permit *permit, int error);

    /* private */
    struct core_request barrier;
    struct service_task task;
    struct services *services;
    struct call *call;
    struct auth_who who;
    int64_t id;
    enum auth_right right;
    size_t left;
};

/* Calls `done` immediately if authentication is disabled or the check cannot start, and otherwise later. */
void lease_permit_check(struct lease_permit *permit, struct services *services, struct call *call, int64_t id,
                        enum auth_right right);
/* Stops the check without calling `done`. No effect if no check is running. */
void lease_permit_cancel(struct lease_permit *permit);

#endif
