/* Forwards lease requests to the leader's peer port. All waiting renewals go in one batch (core/lease_batch.h). If the
 * leader does not serve batches, each goes in a request of its own, as time-to-live requests do (peer.md "/leases"). */
#include "core/lease_call_impl.h"

#include "base/pb/pb.h"
#include "core/lease_batch.h"
#include "kv/lease.pb-c.h"

#define MAX_ANSWER_BYTES ((size_t)100 << 20) /* enough for all keys of a lease (limits.tsv) */
#define MAX_BATCHES 16                       /* in flight; the next batch grows meanwhile */
#define DEFAULT_CONNECTIONS 32

struct lease_forward {
    struct core_peer_call peer;
    struct core *core;
    struct arena arena;
    uint64_t term;
    bool is_batch;
    unsigned count, waiting;
    struct core_lease_call *calls[]; /* NULL once a call has left */
};

static void free_forward(struct lease_forward *forward)
{
    forward->core->lease_calls.forwards--;
    forward->core->lease_calls.batches -= forward->is_batch;
    arena_free(&forward->arena);
    free(forward);
}

void lease_forward_leave(struct core_lease_call *call)
{
    struct lease_forward *forward = call->forward;
    forward->calls[call->position] = NULL;
    if (--forward->waiting == 0) {
        call->core->env->peer_call_cancel(call->core->env, &forward->peer);
        free_forward(forward);
    }
}

void lease_forward_leader_changed(struct core *core)
{
    list_each(node, &core->lease_calls.out)
    {
        struct core_lease_call *call = container_of(node, struct core_lease_call, node);
        if (call->state == CALL_ASKING && call->forward->peer.to != core->leader) {
            lease_forward_leave(call);
            lease_call_move(call, CALL_QUEUED, &core->lease_calls.queued);
        }
    }
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

static bool parse_renewal(struct core_lease_call *call, struct bytes body, struct arena *arena)
{
    const Etcdserverpb__LeaseKeepAliveResponse *response = (const Etcdserverpb__LeaseKeepAliveResponse *)pb_unpack(
        &etcdserverpb__lease_keep_alive_response__descriptor, body, arena, NULL);
    if (response != NULL) {
        call->ttl_s = response->ttl;
    }
    return response != NULL;
}

static bool parse_time_to_live(struct core_lease_call *call, struct bytes body)
{
    const Leasepb__LeaseInternalResponse *wrapped = (const Leasepb__LeaseInternalResponse *)pb_unpack(
        &leasepb__lease_internal_response__descriptor, body, call->arena, NULL);
    const Etcdserverpb__LeaseTimeToLiveResponse *response = wrapped == NULL ? NULL : wrapped->leasetimetoliveresponse;
    if (response == NULL) {
        return false;
    }
    call->ttl_s = response->ttl;
    call->granted_ttl_s = response->grantedttl;
    call->key_count = response->n_keys;
    call->keys = arena_alloc(call->arena, (response->n_keys + 1) * sizeof *call->keys);
    for (size_t i = 0; i < response->n_keys; i++) {
        call->keys[i] = arena_copy(call->arena, bytes_of(response->keys[i].data, response->keys[i].len));
    }
    return true;
}

static void single_answered(struct core_peer_call *peer)
{
    struct lease_forward *forward = peer->owner;
    struct core_lease_call *call = forward->calls[0];
    int status = peer->error == 0 ? peer->status : 0;
    bool parsed = status == 200 && (call->ttl_query ? parse_time_to_live(call, peer->response)
                                                    : parse_renewal(call, peer->response, &forward->arena));
    call->result = parsed ? 0 : status == 404 ? ERR_LEASE_NOT_FOUND : ERR_AGAIN;
    lease_call_move(call, CALL_ANSWERED, &forward->core->lease_calls.queued);
    free_forward(forward);
}

/* Returns one TTL for each call, or NULL. */
static const int64_t *parse_batch(struct lease_forward *forward)
{
    const Leasepb__LeaseBatchResponse *response = (const Leasepb__LeaseBatchResponse *)pb_unpack(
        &leasepb__lease_batch_response__descriptor, forward->peer.response, &forward->arena, NULL);
    return response != NULL && response->n_ttls == forward->count ? response->ttls : NULL;
}

static void batch_answered(struct core_peer_call *peer)
{
    struct lease_forward *forward = peer->owner;
    struct lease_calls *calls = &forward->core->lease_calls;
    int status = peer->error == 0 ? peer->status : 0;
    const int64_t *ttls = status == 200 ? parse_batch(forward) : NULL;
    bool unsupported = status == 404;
    if (unsupported) {
        calls->unbatched_term = forward->term; /* an upgrade of the leader starts a new term */
    }
    for (unsigned i = 0; i < forward->count; i++) {
        struct core_lease_call *call = forward->calls[i];
        if (call != NULL) {
            call->ttl_s = ttls != NULL ? ttls[i] : LEASE_BATCH_RETRY;
            call->result = call->ttl_s > 0 ? 0 : call->ttl_s == 0 ? ERR_LEASE_NOT_FOUND : ERR_AGAIN;
            lease_call_move(call, unsupported ? CALL_QUEUED : CALL_ANSWERED, &calls->queued);
        }
    }
    free_forward(forward);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static void encode_single(struct lease_forward *forward)
{
    const struct core_lease_call *call = forward->calls[0];
    Etcdserverpb__LeaseKeepAliveRequest renewal = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveRequest query = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Leasepb__LeaseInternalRequest wrapped = LEASEPB__LEASE_INTERNAL_REQUEST__INIT;
    renewal.id = query.id = call->id;
    query.keys = call->with_keys;
    wrapped.leasetimetoliverequest = &query;
    forward->peer.path = call->ttl_query ? "/leases/internal" : "/leases";
    forward->peer.body = pb_pack(call->ttl_query ? &wrapped.base : &renewal.base, &forward->arena);
    forward->peer.max_answer_bytes = MAX_ANSWER_BYTES;
    forward->peer.done = single_answered;
}

static void encode_batch(struct lease_forward *forward)
{
    int64_t ids[LEASE_BATCH_MAX];
    Leasepb__LeaseBatchRequest request = LEASEPB__LEASE_BATCH_REQUEST__INIT;
    for (unsigned i = 0; i < forward->count; i++) {
        ids[i] = forward->calls[i]->id;
    }
    request.ids = ids;
    request.n_ids = forward->count;
    forward->peer.path = LEASE_BATCH_PATH;
    forward->peer.body = pb_pack(&request.base, &forward->arena);
    forward->peer.done = batch_answered;
}

/* Moves up to `max` held calls into the request, which times out with the first of them. A call that has timed out or
 * lost its leader goes back to the queue. */
static void take_calls(struct lease_forward *forward, struct list *held, unsigned max)
{
    struct core *core = forward->core;
    while (forward->count < max && !list_empty(held)) {
        struct core_lease_call *call = list_first(held, struct core_lease_call, node);
        if (core->now_ms >= call->expires_ms || core->leader == RAFT_NONE || core->leader == core->config.member_id) {
            lease_call_move(call, CALL_QUEUED, &core->lease_calls.queued);
            continue;
        }
        if (call->expires_ms - core->now_ms < forward->peer.timeout_ms) {
            forward->peer.timeout_ms = (uint32_t)(call->expires_ms - core->now_ms);
        }
        call->forward = forward;
        call->position = forward->count;
        forward->calls[forward->count++] = call;
        lease_call_move(call, CALL_ASKING, &core->lease_calls.out);
    }
    forward->waiting = forward->count;
}

static void send_request(struct core *core, struct list *held, bool is_batch)
{
    unsigned max = is_batch ? LEASE_BATCH_MAX : 1;
    struct lease_forward *forward = mem_alloc(sizeof *forward + max * sizeof(struct core_lease_call *));
    *forward = (struct lease_forward){.core = core, .term = core->term, .is_batch = is_batch};
    forward->peer = (struct core_peer_call){.to = core->leader,
                                            .method = "POST",
                                            .content_type = "application/protobuf",
                                            .timeout_ms = UINT32_MAX,
                                            .owner = forward};
    core->lease_calls.forwards++;
    core->lease_calls.batches += is_batch;
    take_calls(forward, held, max);
    if (forward->count == 0) {
        free_forward(forward);
        return;
    }
    if (is_batch) {
        encode_batch(forward);
    } else {
        encode_single(forward);
    }
    core->env->peer_call(core->env, &forward->peer);
}

static bool renewals_due(const struct lease_calls *calls)
{
    return !list_empty(&calls->held_renewals) && calls->batches < MAX_BATCHES;
}

bool lease_forward_due(const struct core *core)
{
    const struct lease_calls *calls = &core->lease_calls;
    unsigned limit = core->config.lease_connections != 0 ? core->config.lease_connections : DEFAULT_CONNECTIONS;
    return calls->forwards < limit && (renewals_due(calls) || !list_empty(&calls->held_queries));
}

void lease_forward_send(struct core *core)
{
    struct lease_calls *calls = &core->lease_calls;
    while (lease_forward_due(core)) {
        bool query = !list_empty(&calls->held_queries) && (calls->queries_first || !renewals_due(calls));
        calls->queries_first = !query;
        send_request(core, query ? &calls->held_queries : &calls->held_renewals,
                     !query && calls->unbatched_term != core->term);
        if (core_turn_overdue(core)) { /* a new connection starts a TLS handshake */
            return;
        }
    }
}
