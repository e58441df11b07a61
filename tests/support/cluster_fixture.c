#include "tests/support/cluster_fixture.h"

#include "base/check.h"
#include "base/pb/pb.h"
#include "core/lease_batch.h"
#include "kv/lease.pb-c.h"
#include "raft/message.h"
#include <stdlib.h>

#define QUIET_MAX 5000

/* --- the network -------------------------------------------------------------------------------------------------- */

struct flying {
    struct list node;
    uint64_t due_ms;
    struct raft_message message;
    struct raft_message_owner owner;
};

struct flying_call {
    struct list node;
    uint64_t due_ms;
    size_t from;
    struct core_peer_call *call;
    struct arena arena;
};

static size_t number(const struct cluster_fixture *c, const struct core_fixture *bed)
{
    return (size_t)(bed - c->beds);
}

static uint64_t delay(const struct cluster_fixture *c)
{
    return c->delay_ms == 0 ? 1 : c->delay_ms;
}

static void send(struct core_env *env, const struct raft_message *messages, size_t count)
{
    struct core_fixture *bed = container_of(env, struct core_fixture, env);
    struct cluster_fixture *c = bed->cluster;
    for (size_t i = 0; i < count; i++) {
        CHECK(messages[i].type != RAFT_MSG_SNAPSHOT && messages[i].to >= 1);
        if (messages[i].to > c->count) { /* a member that was never started */
            c->lost++;
            continue;
        }
        struct flying *flying = calloc(1, sizeof *flying);
        flying->due_ms = c->now_ms + delay(c) + c->far_ms[number(c, bed)] + c->far_ms[messages[i].to - 1];
        raft_message_copy(&flying->message, &flying->owner, &messages[i]);
        list_push_back(&c->messages, &flying->node);
    }
}

static void send_snapshot(struct core_env *env, const struct raft_message *message, struct core_view *view)
{
    struct core_fixture *bed = container_of(env, struct core_fixture, env);
    struct cluster_fixture *c = bed->cluster;
    size_t members;
    (void)kv_members(bed->kv, &members);
    CHECK(message->snapshot.index == view->at.index && message->snapshot_conf->voters.count > 0);
    CHECK(message->snapshot_conf->voters.count + message->snapshot_conf->learners.count == members);
    c->snapshots++;
    size_t to = (size_t)message->to - 1;
    bool arrives = c->snapshots_arrive && !c->cut[number(c, bed)][to];
    if (arrives) {
        struct flying *flying = calloc(1, sizeof *flying);
        flying->due_ms = c->now_ms + delay(c);
        raft_message_copy(&flying->message, &flying->owner, message);
        memory_snapshot_of_view(view->read, &c->beds[to].snapshot);
        if (c->damage != NULL) {
            c->damage(&c->beds[to].snapshot);
        }
        list_push_back(&c->messages, &flying->node);
    }
    core_view_close(view);
    core_snapshot_reported(bed->core, message->to, arrives); /* else as if the connection had been lost at once */
}

static void members_changed(struct core_env *env)
{
    container_of(env, struct core_fixture, env)->members_changes++;
}

static uint64_t active_since_ms(struct core_env *env, uint64_t id)
{
    struct core_fixture *bed = container_of(env, struct core_fixture, env);
    struct cluster_fixture *c = bed->cluster;
    size_t from = number(c, bed), to = (size_t)id - 1;
    if (to >= c->count || c->silent[to] || c->cut[from][to] || c->cut[to][from]) {
        return 0;
    }
    return c->active_ms[to] == 0 ? 1 : c->active_ms[to];
}

static void peer_call(struct core_env *env, struct core_peer_call *call)
{
    struct core_fixture *bed = container_of(env, struct core_fixture, env);
    struct cluster_fixture *c = bed->cluster;
    struct flying_call *flying = calloc(1, sizeof *flying);
    flying->due_ms = c->now_ms + (c->call_ms == 0 ? 2 * delay(c) : c->call_ms);
    flying->from = number(c, bed);
    flying->call = call;
    call->work = flying;
    list_push_back(&c->calls, &flying->node);
    c->calls_open++;
}

static void call_free(struct flying_call *flying)
{
    list_remove(&flying->node);
    arena_free(&flying->arena);
    free(flying);
}

static void peer_call_cancel(struct core_env *env, struct core_peer_call *call)
{
    container_of(env, struct core_fixture, env)->cluster->calls_open--;
    call_free(call->work);
}

static bool passes(const struct cluster_fixture *c, size_t from, size_t to)
{
    return !c->cut[from][to] && c->beds[to].core != NULL;
}

static void deliver_message(struct cluster_fixture *c, struct flying *flying)
{
    size_t from = (size_t)flying->message.from - 1, to = (size_t)flying->message.to - 1;
    if (passes(c, from, to) && (c->drop == NULL || !c->drop(&flying->message))) {
        c->delivered++;
        core_step(c->beds[to].core, &flying->message);
    } else {
        c->lost++;
    }
    list_remove(&flying->node);
    raft_message_owner_free(&flying->owner);
    free(flying);
}

/* What the leader's page does (grpc/http/peer_lease.c), without its read round. */
static void lease_page(struct core_fixture *bed, struct flying_call *flying)
{
    struct core_peer_call *call = flying->call;
    Etcdserverpb__LeaseKeepAliveRequest *request = (Etcdserverpb__LeaseKeepAliveRequest *)pb_unpack(
        &etcdserverpb__lease_keep_alive_request__descriptor, call->body, &flying->arena, NULL);
    Etcdserverpb__LeaseKeepAliveResponse response = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
    CHECK(request != NULL);
    int error = lease_renew(kv_leases(bed->kv), request->id, bed->now_ms, &response.ttl, NULL);
    response.id = request->id;
    call->status = error == 0 ? 200 : error == ERR_LEASE_NOT_FOUND ? 404 : 400;
    call->response = pb_pack(&response.base, &flying->arena);
}

static void lease_batch_page(struct core_fixture *bed, struct flying_call *flying)
{
    struct core_peer_call *call = flying->call;
    const Leasepb__LeaseBatchRequest *request = (const Leasepb__LeaseBatchRequest *)pb_unpack(
        &leasepb__lease_batch_request__descriptor, call->body, &flying->arena, NULL);
    Leasepb__LeaseBatchResponse response = LEASEPB__LEASE_BATCH_RESPONSE__INIT;
    int64_t ttls[LEASE_BATCH_MAX];
    CHECK(request != NULL && request->n_ids <= LEASE_BATCH_MAX);
    for (size_t i = 0; i < request->n_ids; i++) {
        int error = lease_renew(kv_leases(bed->kv), request->ids[i], bed->now_ms, &ttls[i], NULL);
        if (error != 0) {
            ttls[i] = error == ERR_LEASE_NOT_FOUND ? 0 : LEASE_BATCH_RETRY;
        }
    }
    response.ttls = ttls;
    response.n_ttls = request->n_ids;
    call->status = 200;
    call->response = pb_pack(&response.base, &flying->arena);
}

static void answer_call(struct core_fixture *bed, struct flying_call *flying)
{
    struct core_peer_call *call = flying->call;
    if (strcmp(call->path, "/leases") == 0) {
        lease_page(bed, flying);
        return;
    }
    if (bed->cluster->page != NULL && bed->cluster->page(bed, call)) {
        return;
    }
    if (strcmp(call->path, LEASE_BATCH_PATH) == 0) {
        lease_batch_page(bed, flying);
        return;
    }
    const char *body = memory_peer_get(bed->core, call->path, &flying->arena);
    CHECK(body != NULL, "no endpoint for %s", call->path);
    call->status = 200;
    call->response = bytes_str(body);
}

static void deliver_call(struct cluster_fixture *c, struct flying_call *flying)
{
    struct core_peer_call *call = flying->call;
    size_t to = (size_t)call->to - 1;
    bool known = call->to >= 1 && call->to <= c->count;
    c->calls_open--;
    c->lease_calls += bytes_has_prefix(bytes_str(call->path), bytes_str("/leases"));
    call->error = known && passes(c, flying->from, to) && passes(c, to, flying->from) ? 0 : ERR_UNHEALTHY;
    if (call->error == 0) {
        answer_call(&c->beds[to], flying);
    }
    list_remove(&flying->node);
    call->done(call);
    call_free(flying);
}

static bool deliver(struct cluster_fixture *c)
{
    bool any = false;
    list_each(node, &c->messages)
    {
        struct flying *flying = container_of(node, struct flying, node);
        if (flying->due_ms <= c->now_ms && !c->paused[flying->message.to - 1]) {
            deliver_message(c, flying);
            any = true;
        }
    }
    while (!list_empty(&c->calls) && list_first(&c->calls, struct flying_call, node)->due_ms <= c->now_ms) {
        deliver_call(c, list_first(&c->calls, struct flying_call, node));
        any = true;
    }
    return any;
}

/* --- life --------------------------------------------------------------------------------------------------------- */

static void attach(struct core_fixture *bed)
{
    bed->env.send = send;
    bed->env.send_snapshot = send_snapshot;
    bed->env.members_changed = members_changed;
    bed->env.active_since_ms = active_since_ms;
    bed->env.peer_call = peer_call;
    bed->env.peer_call_cancel = peer_call_cancel;
}

void cluster_fixture_open(struct cluster_fixture *c, size_t count)
{
    CHECK(count <= CLUSTER_FIXTURE_MAX);
    c->count = count;
    list_init(&c->messages);
    list_init(&c->calls);
    for (size_t i = 0; i < count; i++) {
        struct core_fixture *bed = &c->beds[i];
        bed->id = i + 1;
        bed->members = count;
        bed->cluster = c;
        bed->attach = attach;
        core_fixture_open(bed);
        c->now_ms = bed->now_ms;
    }
}

void cluster_fixture_close(struct cluster_fixture *c)
{
    for (size_t i = 0; i < c->count; i++) {
        core_fixture_close(&c->beds[i]);
    }
    list_each(node, &c->messages)
    {
        struct flying *flying = container_of(node, struct flying, node);
        list_remove(node);
        raft_message_owner_free(&flying->owner);
        free(flying);
    }
    CHECK(list_empty(&c->calls));
}

/* --- time --------------------------------------------------------------------------------------------------------- */

/* One sync covers all the jobs that waited when it began. True: a sync has ended. */
static bool sync_log(struct cluster_fixture *c, size_t i)
{
    struct core_fixture *bed = &c->beds[i];
    bool ended = c->syncing[i].jobs > 0 && c->syncing[i].due_ms <= c->now_ms;
    for (; ended && c->syncing[i].jobs > 0; c->syncing[i].jobs--) {
        core_fixture_one(bed, &bed->log_jobs);
    }
    if (c->syncing[i].jobs == 0) {
        for (const struct list *node = bed->log_jobs.next; node != &bed->log_jobs; node = node->next) {
            c->syncing[i].jobs++;
        }
        c->syncing[i].due_ms = c->now_ms + c->sync_ms[i];
    }
    return ended;
}

static void rest(struct cluster_fixture *c)
{
    bool again = true;
    for (unsigned turns = 0; again; turns++) {
        CHECK(turns < QUIET_MAX, "the members never come to rest");
        again = deliver(c);
        for (size_t i = 0; i < c->count; i++) {
            struct core_fixture *bed = &c->beds[i];
            if (c->paused[i]) {
                continue;
            }
            bed->now_ms = c->now_ms;
            bed->log_held |= c->sync_ms[i] != 0;
            again |= core_fixture_turn(bed) || core_deadline(bed->core) <= c->now_ms;
            again |= c->sync_ms[i] != 0 && sync_log(c, i);
        }
    }
}

static uint64_t next(const struct cluster_fixture *c)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < c->count; i++) {
        uint64_t deadline = c->paused[i] ? UINT64_MAX : core_deadline(c->beds[i].core);
        at = deadline < at ? deadline : at;
        if (!c->paused[i] && c->syncing[i].jobs > 0 && c->syncing[i].due_ms < at) {
            at = c->syncing[i].due_ms;
        }
    }
    for (const struct list *node = c->messages.next; node != &c->messages; node = node->next) {
        const struct flying *flying = container_of((struct list *)(uintptr_t)node, struct flying, node);
        if (!c->paused[flying->message.to - 1]) {
            at = flying->due_ms < at ? flying->due_ms : at;
        }
    }
    if (!list_empty(&c->calls)) {
        uint64_t due = list_first(&c->calls, struct flying_call, node)->due_ms;
        at = due < at ? due : at;
    }
    return at;
}

void cluster_fixture_advance(struct cluster_fixture *c, uint64_t ms)
{
    uint64_t end = c->now_ms + ms;
    rest(c);
    while (c->now_ms < end) {
        uint64_t at = next(c);
        c->now_ms = at < end ? at : end;
        rest(c);
    }
}

/* --- who leads ---------------------------------------------------------------------------------------------------- */

size_t cluster_fixture_leader(const struct cluster_fixture *c)
{
    size_t leader = CLUSTER_FIXTURE_NONE;
    uint64_t term = 0;
    for (size_t i = 0; i < c->count; i++) {
        struct raft_status status = core_raft_status(c->beds[i].core);
        if (status.role == RAFT_LEADER && status.term > term) {
            leader = i;
            term = status.term;
        }
    }
    return leader;
}

size_t cluster_fixture_elect(struct cluster_fixture *c, size_t not_this)
{
    for (unsigned i = 0; i < 20000; i++) {
        size_t leader = cluster_fixture_leader(c);
        if (leader != CLUSTER_FIXTURE_NONE && leader != not_this) {
            struct raft_status status = core_raft_status(c->beds[leader].core);
            if (raft_term_at(c->beds[leader].raft, status.applied) == status.term) {
                return leader;
            }
        }
        cluster_fixture_advance(c, 1);
    }
    CHECK(false, "nobody is elected");
}

size_t cluster_fixture_ready(struct cluster_fixture *c)
{
    for (unsigned i = 0; i < 20000; i++) {
        size_t ready = 0;
        for (size_t k = 0; k < c->count; k++) {
            ready += core_ready(c->beds[k].core);
        }
        if (ready == c->count) {
            return cluster_fixture_leader(c);
        }
        cluster_fixture_advance(c, 1);
    }
    CHECK(false, "the members don't get ready");
}

void cluster_fixture_isolate(struct cluster_fixture *c, size_t i, bool isolated)
{
    for (size_t k = 0; k < c->count; k++) {
        c->cut[i][k] = c->cut[k][i] = isolated && k != i;
    }
}
