/* Decides whether a call's credentials were revoked, and ends the call with the status from which clients recover. */
#include "grpc/service/revocation.h"

#include "grpc/service/lock_queue.h"

static struct auth *users(const struct services *services)
{
    return kv_auth(core_kv(services->core));
}

uint64_t revocation_revision(const struct services *services)
{
    return users(services)->revision;
}

static bool is_revoked(struct services *services, struct call *call, uint64_t checked)
{
    enum auth_user_change change = auth_user_change_since(users(services), call->user, checked);
    if (change == AUTH_USER_SAME) {
        return false;
    }
    if (access_token_text(call) == NULL) {
        return change == AUTH_USER_DELETED;
    }
    /* A member that lags can see a token before it applies the password that the token was issued for. */
    struct auth_who who;
    return access_who(services, call, &who) != 0;
}

bool revocation_end_call(struct services *services, struct call *call, uint64_t *checked)
{
    const struct auth *auth = users(services);
    if (*checked == auth->revision || !auth->enabled) {
        return false;
    }
    if (call->user == NULL || !is_revoked(services, call, *checked)) {
        *checked = auth->revision;
        return false;
    }
    call->handler->on_cancel(call, ERR_INVALID_AUTH_TOKEN);
    if (call->route->kind == CALL_STREAM) {
        /* etcd's Go client resumes a watch, with a new token, only after this code. */
        call_finish(call, GRPC_UNAVAILABLE, "the user was deleted or has a new password: authenticate again");
    } else {
        call_fail(call, ERR_INVALID_AUTH_TOKEN);
    }
    return true;
}

void revocation_end_waiters(struct services *services, uint64_t checked)
{
    struct list all, *node;
    list_init(&all);
    list_splice(&all, &services->lock_queues);
    while ((node = list_pop_front(&all)) != NULL) {
        struct lock_queue *queue = container_of(node, struct lock_queue, node);
        uint64_t revision = checked;
        list_push_back(&services->lock_queues, node);
        /* A unary call that is not in the queue yet has a write in flight. Its next step is authenticated again. */
        if (queue->placed || queue->call->route->kind != CALL_UNARY) {
            revocation_end_call(services, queue->call, &revision);
        }
    }
}
