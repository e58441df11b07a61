/* Checks whether the caller has permission on all keys attached to a lease. The check is incremental because a lease can
 * have very many keys. It denies a request only after this member has applied everything committed before it. */
#ifndef GRPC_SERVICE_LEASE_PERMIT_H
#define GRPC_SERVICE_LEASE_PERMIT_H

#include "grpc/service/services.h"

/* What this member must have applied before the check may succeed. */
enum permit_wait { PERMIT_AFTER_ALL, PERMIT_AFTER_AUTH_CHANGES, PERMIT_AT_ONCE };

/* Embed it in the owner's struct, zeroed and with `done` set. */
struct lease_permit {
    void (*done)(struct lease_permit *permit, int error);
    enum permit_wait wait; /* set it before each check */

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

/* Calls `done` once, possibly before it returns. */
void lease_permit_check(struct lease_permit *permit, struct services *services, struct call *call, int64_t id,
                        enum auth_right right);
/* Stops the check without calling `done`. No effect if no check is running. */
void lease_permit_cancel(struct lease_permit *permit);

#endif
