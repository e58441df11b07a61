/* Checks a user's permission on all keys of a lease. */
#include "grpc/service/lease_permit.h"

#define KEYS_AT_ONCE ((size_t)1000)

static struct kv *store(const struct lease_permit *permit)
{
    return core_kv(permit->services->core);
}

static int may(void *arg, struct bytes key)
{
    const struct lease_permit *permit = arg;
    return auth_permit(kv_auth(store(permit)), &permit->who, permit->right, key, (struct bytes){0});
}

static void slice(struct service_task *task)
{
    struct lease_permit *permit = container_of(task, struct lease_permit, task);
    size_t budget = KEYS_AT_ONCE;
    int error = lease_authorize_keys(kv_leases(store(permit)), permit->id, &permit->left, may, permit, &budget);
    if (error != KV_MORE) {
        service_task_remove(task);
        permit->done(permit, error);
    }
}

static void caught_up(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct lease_permit *permit = barrier->owner;
    error = error != 0 ? error : access_user(permit->services, permit->call, &permit->who);
    if (error != 0 || auth_root(kv_auth(store(permit)), &permit->who) == 0) {
        permit->done(permit, error);
        return;
    }
    permit->left = SIZE_MAX;
    permit->task.run = slice;
    service_task_add(permit->services, &permit->task);
}

void lease_permit_check(struct lease_permit *permit, struct services *services, struct call *call, int64_t id,
                        enum auth_right right)
{
    permit->services = services;
    permit->call = call;
    permit->id = id;
    permit->right = right;
    if (!kv_auth(store(permit))->enabled) {
        permit->done(permit, 0);
        return;
    }
    permit->barrier = (struct core_request){.done = caught_up, .owner = permit};
    int error = core_barrier(services->core, &permit->barrier);
    if (error != 0) {
        permit->done(permit, error);
    }
}

void lease_permit_cancel(struct lease_permit *permit)
{
    if (permit->services != NULL) {
        core_cancel(permit->services->core, &permit->barrier);
        service_task_remove(&permit->task);
    }
}
