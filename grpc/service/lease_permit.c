/* Checks a user's permission on all keys of a lease. */
#include "grpc/service/lease_permit.h"

#define KEYS_AT_ONCE ((size_t)1000)
#define FIRST_KEYS ((size_t)16) /* few, because one read from a stream can start hundreds of checks */

static void caught_up(struct core_request *barrier, int error, ProtobufCMessage *response);

static struct kv *store(const struct lease_permit *permit)
{
    return core_kv(permit->services->core);
}

static int may(void *arg, struct bytes key)
{
    const struct lease_permit *permit = arg;
    return auth_permit(kv_auth(store(permit)), &permit->who, permit->right, key, (struct bytes){0});
}

static void start_barrier(struct lease_permit *permit)
{
    struct core *core = permit->services->core;
    permit->barrier = (struct core_request){.done = caught_up, .owner = permit};
    int error = permit->wait == PERMIT_AFTER_ALL ? core_barrier(core, &permit->barrier)
                                                 : core_auth_barrier(core, &permit->barrier);
    if (error != 0) {
        permit->done(permit, error);
    }
}

static void conclude(struct lease_permit *permit, int error)
{
    if (error != 0 && permit->wait != PERMIT_AFTER_ALL) {
        permit->wait = PERMIT_AFTER_ALL;
        start_barrier(permit);
    } else {
        permit->done(permit, error);
    }
}

static int check_keys(struct lease_permit *permit, size_t budget)
{
    return lease_authorize_keys(kv_leases(store(permit)), permit->id, &permit->left, may, permit, &budget);
}

static void slice(struct service_task *task)
{
    struct lease_permit *permit = container_of(task, struct lease_permit, task);
    int error = check_keys(permit, KEYS_AT_ONCE);
    if (error != KV_MORE) {
        service_task_remove(task);
        conclude(permit, error);
    }
}

static void check_now(struct lease_permit *permit)
{
    int error = access_user(permit->services, permit->call, &permit->who);
    if (error == 0 && auth_root(kv_auth(store(permit)), &permit->who) != 0) {
        permit->left = SIZE_MAX;
        error = check_keys(permit, FIRST_KEYS);
    }
    if (error == KV_MORE) {
        permit->task.run = slice;
        service_task_add(permit->services, &permit->task);
    } else {
        conclude(permit, error);
    }
}

static void caught_up(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct lease_permit *permit = barrier->owner;
    if (error != 0) {
        permit->done(permit, error);
    } else {
        check_now(permit);
    }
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
    } else if (permit->wait == PERMIT_AT_ONCE && core_refusal(services->core) == 0) {
        check_now(permit);
    } else {
        start_barrier(permit); /* fails on a member that has stopped applying, whose permissions may be very old */
    }
}

void lease_permit_cancel(struct lease_permit *permit)
{
    if (permit->services != NULL) {
        core_cancel(permit->services->core, &permit->barrier);
        service_task_remove(&permit->task);
    }
}
