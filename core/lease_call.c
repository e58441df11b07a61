/* Lease keepalive and time-to-live requests. Only the leader tracks expiry, so a follower forwards them to the
 * leader's peer port (lease_forward.c), and retries while there is no reachable leader.
 *
 * The leader responds only after a read index round that started after the request. A partitioned or paused leader
 * may not know yet that it was replaced, and would promise a longer TTL than the new leader honors. etcd responds
 * immediately. All waiting calls share a round, and a renewal waits only for entries that grant or revoke its lease. */
#include "core/lease_call_impl.h"

#include "base/canary.h"

#define RETRY_MS 50 /* etcd's pause between two attempts */

static void try_again(struct core_lease_call *call)
{
    call->confirmed = false;
    call->retry_ms = call->core->now_ms + RETRY_MS;
    lease_call_move(call, CALL_DELAYED, &call->core->lease_calls.delayed);
}

static void finish_call(struct core_lease_call *call, int error)
{
    list_remove(&call->node);
    call->state = CALL_NONE;
    call->done(call, error);
}

/* --- this member leads -------------------------------------------------------------------------------------------- */

static void decided(struct lease_waiter *waiter, int error)
{
    struct core_lease_call *call = container_of(waiter, struct core_lease_call, waiter);
    if (error == ERR_NOT_PRIMARY) {
        try_again(call);
    } else {
        finish_call(call, error);
    }
}

static void barrier_done(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_lease_call *call = request->owner;
    call->confirmed = error == 0;
    if (error == 0) {
        lease_call_move(call, CALL_QUEUED, &call->core->lease_calls.queued);
    } else {
        try_again(call);
    }
}

/* A barrier confirms that this member still led when the call arrived, and that its lease is current. */
static void start_barrier(struct core_lease_call *call)
{
    struct core *core = call->core;
    call->request = (struct core_request){.done = barrier_done, .owner = call};
    lease_call_move(call, CALL_READING, &core->lease_calls.out);
    int error = call->ttl_query ? core_barrier(core, &call->request)
                                : read_narrow_barrier(core, &call->request, unapplied_lease_subject(call->id));
    if (error != 0) {
        finish_call(call, ERR_STOPPED);
    } else if (!call->ttl_query) {
        lease_extend(kv_leases(core->kv), call->id, core->now_ms);
    }
}

/* Renewing a lease that has a checkpoint restores its full TTL, which needs a Raft entry. */
static void clear_checkpoint(struct core_lease_call *call)
{
    Etcdserverpb__LeaseCheckpoint item = ETCDSERVERPB__LEASE_CHECKPOINT__INIT, *items[] = {&item};
    Etcdserverpb__LeaseCheckpointRequest checkpoint = ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    item.id = call->id;
    checkpoint.checkpoints = items;
    checkpoint.n_checkpoints = 1;
    internal.lease_checkpoint = &checkpoint;
    call->request = (struct core_request){.done = barrier_done, .owner = call};
    lease_call_move(call, CALL_READING, &call->core->lease_calls.out);
    if (propose_internal(call->core, &call->request, &internal, PROPOSE_LEADING) != 0) {
        try_again(call);
    }
}

static void renew_here(struct core_lease_call *call)
{
    struct core *core = call->core;
    bool checkpointed = false;
    int error = lease_renew(kv_leases(core->kv), call->id, core->now_ms, &call->ttl_s, &checkpointed);
    if (error == ERR_AGAIN && checkpointed) {
        clear_checkpoint(call);
    } else if (error == ERR_AGAIN) {
        lease_call_move(call, CALL_DECIDING, &core->lease_calls.out);
        core->clock.expiry_due_ms = core->now_ms; /* later responses on its stream wait for this revocation */
        call->waiter.done = decided;
        error = lease_wait(kv_leases(core->kv), call->id, &call->waiter);
        if (error != 0) {
            decided(&call->waiter, error);
        }
    } else if (error == ERR_NOT_PRIMARY) {
        try_again(call);
    } else {
        finish_call(call, error);
    }
}

static void look_up_here(struct core_lease_call *call)
{
    struct core *core = call->core;
    struct lease_info info;
    int error = lease_info(kv_leases(core->kv), call->id, core->now_ms, &info);
    if (error == 0) {
        call->ttl_s = info.ttl_s;
        call->granted_ttl_s = info.granted_ttl_s;
        call->keys_here = call->with_keys;
    }
    finish_call(call, error);
}

static void serve_as_leader(struct core_lease_call *call)
{
    struct core *core = call->core;
    if (!core->leading || !lease_is_primary(kv_leases(core->kv))) {
        try_again(call); /* this leader has not applied the first entry of its term yet */
    } else if (!call->confirmed && !(CANARY(OLD_LEADER_RENEWS) && core->applied == core->commit)) {
        start_barrier(call);
    } else if (call->ttl_query) {
        look_up_here(call);
    } else {
        renew_here(call);
    }
}

/* --- the turn ----------------------------------------------------------------------------------------------------- */

static void try_now(struct core_lease_call *call)
{
    struct core *core = call->core;
    if (call->expires_ms == 0) {
        call->expires_ms = core->now_ms + core->config.request_timeout_ms;
    }
    if (core->now_ms >= call->expires_ms) {
        finish_call(call, core->leader == RAFT_NONE ? ERR_NO_LEADER : ERR_TIMEOUT);
    } else if (core->leader == core->config.member_id) {
        serve_as_leader(call);
    } else if (call->passed_on) {
        finish_call(call, ERR_NOT_PRIMARY);
    } else if (core->leader == RAFT_NONE || core->env->peer_call == NULL) {
        try_again(call);
    } else {
        lease_call_move(call, CALL_HELD,
                        call->ttl_query ? &core->lease_calls.held_queries : &core->lease_calls.held_renewals);
    }
}

/* All retries have the same delay, so the list is sorted by retry_ms. */
static void take_delayed(struct core *core)
{
    while (!list_empty(&core->lease_calls.delayed)) {
        struct core_lease_call *call = list_first(&core->lease_calls.delayed, struct core_lease_call, node);
        if (call->retry_ms > core->now_ms) {
            return;
        }
        lease_call_move(call, CALL_QUEUED, &core->lease_calls.queued);
    }
}

bool lease_call_slice(struct core *core)
{
    take_delayed(core);
    for (unsigned i = 0; i < CORE_TURN_ENTRIES && !list_empty(&core->lease_calls.queued); i++) {
        struct core_lease_call *call = list_first(&core->lease_calls.queued, struct core_lease_call, node);
        if (call->state != CALL_ANSWERED) {
            try_now(call);
        } else if (call->result == ERR_AGAIN) {
            try_again(call);
        } else {
            finish_call(call, call->result);
        }
    }
    lease_forward_send(core);
    return !list_empty(&core->lease_calls.queued);
}

uint64_t lease_call_deadline(const struct core *core)
{
    if (!list_empty(&core->lease_calls.queued) || lease_forward_due(core)) {
        return core->now_ms;
    }
    return list_empty(&core->lease_calls.delayed)
               ? UINT64_MAX
               : list_first(&core->lease_calls.delayed, struct core_lease_call, node)->retry_ms;
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static int start(struct core *core, struct core_lease_call *call, bool ttl_query, bool passed_on)
{
    if (core->stopping) {
        return ERR_STOPPED;
    }
    if (core_refusal(core) == ERR_MEMBER_FILES_MISSING) { /* after other refusals, it can still ask the leader */
        return ERR_MEMBER_FILES_MISSING;
    }
    call->core = core;
    call->ttl_query = ttl_query;
    call->passed_on = passed_on;
    call->confirmed = false;
    call->ttl_s = call->granted_ttl_s = 0;
    call->keys = NULL;
    call->key_count = 0;
    call->keys_here = false;
    call->expires_ms = 0;
    call->state = CALL_NONE;
    list_init(&call->node);
    lease_waiter_init(&call->waiter);
    call->request = (struct core_request){0};
    lease_call_move(call, CALL_QUEUED, &core->lease_calls.queued);
    return 0;
}

int core_lease_renew(struct core *core, struct core_lease_call *call)
{
    return start(core, call, false, false);
}

int core_lease_renew_passed_on(struct core *core, struct core_lease_call *call)
{
    return start(core, call, false, true);
}

int core_lease_time_to_live(struct core *core, struct core_lease_call *call)
{
    return start(core, call, true, false);
}

static void cancel_pending(struct core_lease_call *call)
{
    if (call->state == CALL_ASKING) {
        lease_forward_leave(call);
    }
    core_cancel(call->core, &call->request);
    lease_unwait(&call->waiter);
}

void core_lease_cancel(struct core_lease_call *call)
{
    if (call->state == CALL_NONE) {
        return;
    }
    cancel_pending(call);
    list_remove(&call->node);
    call->state = CALL_NONE;
}

void lease_call_init(struct core *core)
{
    list_init(&core->lease_calls.queued);
    list_init(&core->lease_calls.delayed);
    list_init(&core->lease_calls.out);
    list_init(&core->lease_calls.held_renewals);
    list_init(&core->lease_calls.held_queries);
}

void lease_call_fail_all(struct core *core, int error)
{
    list_splice(&core->lease_calls.queued, &core->lease_calls.delayed);
    list_splice(&core->lease_calls.queued, &core->lease_calls.held_renewals);
    list_splice(&core->lease_calls.queued, &core->lease_calls.held_queries);
    list_splice(&core->lease_calls.queued, &core->lease_calls.out);
    while (!list_empty(&core->lease_calls.queued)) {
        struct core_lease_call *call = list_first(&core->lease_calls.queued, struct core_lease_call, node);
        cancel_pending(call);
        finish_call(call, error);
    }
}
