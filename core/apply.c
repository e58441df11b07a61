/* The apply loop: applies committed entries to the state machine in order, runs their side effects and responds to
 * the waiting requests. A long entry, such as a large range delete, continues in later event-loop iterations;
 * readers meanwhile see the state before it. */
#include "core/core_impl.h"

#include "base/failpoint.h"
#include "base/law.h"
#include "core/quorum.h"

#define ARENA_AT_ONCE ((size_t)256 * 1024)
#define SPENT_BLOCKS 32

/* Every response has its header as its first field. */
struct headed_response {
    ProtobufCMessage base;
    Etcdserverpb__ResponseHeader *header;
};

/* On a full disk nothing leaves pending. When a quorum lacks space nothing large is admitted either: what is committed
 * then is applied all the same, or linearizable reads and the alarm's own entry would wait for space.
 *
 * After the cluster version has become too new, the host exits. Until then, no entry may be skipped as unknown. */
static bool is_backpressured(struct core *core)
{
    return (kv_pending_bytes(core->kv) > core->config.max_pending_bytes &&
            !(core->space.disk_full && core->space.quorum_full)) ||
           watch_backlog_bytes(core->hub) > CORE_MAX_PENDING_BYTES || kv_cluster_too_new(core->kv);
}

/* If most clocks are behind this member's, its own is the wrong one. A learner's clock is as good as any. */
static bool has_slow_clock(void *arg, uint64_t request_id)
{
    struct core *core = arg;
    size_t count, behind = 0;
    bool is_proposer_behind = false;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count && core->env->clock_is_behind != NULL; i++) {
        if (core->env->clock_is_behind(core->env, members[i].id)) {
            behind++;
            is_proposer_behind |= (members[i].id & 0xffff) == request_id >> 48; /* see core_next_id */
        }
    }
    return is_proposer_behind && !quorum_is_met(behind, count);
}

/* Starts to apply the next entry. False if there is none, apply is paused, or it must be read from the WAL first. */
static bool start_entry(struct core *core)
{
    if (core->applied >= core->commit || is_backpressured(core) || install_holds(core)) {
        return false;
    }
    const struct raft_entry *entry = raft_entry(core->raft, core->applied + 1);
    if (entry == NULL) {
        return false;
    }
    core->apply.data = entry->data == NULL ? NULL : shared_ref(entry->data);
    core->apply.entry = (struct kv_apply){
        .index = entry->index,
        .term = entry->term,
        .type = (enum kv_entry_type)entry->type,
        .data = shared_bytes(core->apply.data),
        .arena = &core->apply.arena,
        .now_ms = core->now_ms,
        .wall_s = core->wall_ms / 1000,
        .late = !core_ready(core) || core->now_ms < core->apply.late_until_ms,
        .has_slow_clock = has_slow_clock,
        .clock_arg = core,
    };
    core->apply.begun_ns = core->clock_ns;
    core->apply.foreign = false;
    core->apply.revision = kv_revision(core->kv);
    FAILPOINT_IF(entry->type != RAFT_ENTRY_CONF_CHANGE, beforeApplyOneEntryNormal);
    kv_apply_begin(core->kv, &core->apply.entry);
    core->apply.running = true;
    return true;
}

/* A leader's first entry is empty. Once it is applied, the leader has applied all entries of earlier terms, and may
 * start the lease clock (mvcc.md "Promotion"). */
static void notice_own_term(struct core *core)
{
    const struct kv_apply *apply = &core->apply.entry;
    if (!core->leading && core->role == RAFT_LEADER && apply->term == core->term && apply->type == KV_ENTRY_NORMAL &&
        apply->data.len == 0) {
        core->leading = true;
        core->stats.terms_led++;
        read_ask_again(core);
        alarm_started(core);
        clock_leader_changed(core, true);
        version_leading(core);
    }
}

static void change_members(struct core *core)
{
    const struct raft_conf_change change = {.type = (enum raft_conf_change_type)core->apply.entry.conf_change.type,
                                            .node_id = core->apply.entry.conf_change.node_id};
    raft_apply_conf_change(core->raft, &change, NULL);
    core->apply.members_changed_at = core->apply.entry.index;
    if (change.type == RAFT_REMOVE_NODE && change.node_id == core->config.member_id &&
        raft_status(core->raft).role == RAFT_LEADER) {
        /* Transfer leadership while the others still accept this member's messages. In etcd, a removed leader leads
         * until it stops, and the others then wait for an election timeout. */
        (void)raft_transfer(core->raft, RAFT_NONE);
    }
    if (core->env->members_changed != NULL) {
        core->env->members_changed(core->env);
    }
}

void core_observe_own_writes(struct core *core, own_write_observer *observer, void *arg)
{
    core->own_writes.observer = observer;
    core->own_writes.arg = arg;
}

const struct own_write *core_claim_own_write(struct core *core, const struct core_request *request)
{
    if (!core->own_writes.unclaimed || core->own_writes.current.request_id != request->id) {
        return NULL;
    }
    core->own_writes.unclaimed = false;
    return &core->own_writes.current;
}

static void offer_own_write(struct core *core)
{
    const struct kv_apply *apply = &core->apply.entry;
    bool own = apply->request_id > core->proposals.first_id && apply->request_id <= core->proposals.next_id;
    if (own && core->own_writes.observer != NULL && kv_revision(core->kv) > core->apply.revision) {
        core->own_writes.current =
            (struct own_write){apply->request_id, apply->request, kv_revision(core->kv), apply->error};
        core->own_writes.unclaimed = true;
    }
}

static void report_unclaimed_write(struct core *core)
{
    if (core->own_writes.unclaimed) {
        core->own_writes.unclaimed = false;
        core->own_writes.observer(core->own_writes.arg, &core->own_writes.current);
    }
}

static void respond(struct core *core)
{
    struct kv_apply *apply = &core->apply.entry;
    struct core_request *request = apply->wanted ? propose_take(core, apply->request_id) : NULL;
    if (request == NULL) {
        return;
    }
    CHECK_LAW(1, apply->index == core->applied && apply->index <= core->commit, "a response follows commit and apply");
    if (apply->response != NULL) {
        Etcdserverpb__ResponseHeader *header = ((struct headed_response *)apply->response)->header;
        if (header != NULL) {
            core_header(core, header, false);
        }
    }
    if (request->promotes) {
        members_promoted(core, apply->error);
    }
    core->stats.writes.count++;
    core->stats.writes.ns += request->begun_ns == 0 ? 0 : core->clock_ns - request->begun_ns;
    request->arena = apply->arena;
    request->deferred = apply->deferred;
    request->agreed_ns = core->apply.begun_ns;
    request->logged_ns = save_logged_ns(core, apply->index);
    request->done(request, apply->error, apply->response);
}

/* Resets the arena for the next entry. After an entry with very many operations, its memory is freed in slices. */
static void clear_arena(struct core *core)
{
    if (core->apply.arena.total > ARENA_AT_ONCE) {
        arena_join(&core->apply.spent, &core->apply.arena);
    }
    arena_reset(&core->apply.arena);
}

/* Records the entry's apply time. The same clock reading serves as the start of the next entry. */
static void record_apply_time(struct core *core)
{
    const struct kv_apply *apply = &core->apply.entry;
    core->clock_ns = core_clock_ns(core);
    if (apply->request == NULL) {
        return;
    }
    unsigned kind = core_kind_of_entry(&apply->request->base);
    bool good = apply->error == 0 || apply->error == ERR_COMPACTED; /* as in etcd */
    histogram_observe(&core->times.entries[kind][good], core->clock_ns - core->apply.begun_ns);
    if (good && apply->request->lease_grant != NULL) {
        histogram_observe(&core->times.lease_ttls,
                          (uint64_t)((Etcdserverpb__LeaseGrantResponse *)apply->response)->ttl);
    }
}

static void finish_entry(struct core *core)
{
    struct kv_apply *apply = &core->apply.entry;
    record_apply_time(core);
    core->applied = apply->index;
    core->apply.running = false;
    core->stats.applied_total++;
    batches_entry_applied(core, apply->request);
    notice_own_term(core);
    if (apply->effects & KV_EFFECT_CONF_CHANGE) {
        change_members(core);
    }
    if (apply->effects & KV_EFFECT_RAISE_NO_SPACE) {
        alarm_over_quota(core, apply->wanted);
    }
    if (apply->effects & KV_EFFECT_ALARMS) {
        core->stats.alarm_changes_total++;
        alarm_changed(core, apply->request_id);
    }
    if (apply->effects & KV_EFFECT_SKIPPED) {
        repair_hash_compare(core, "an entry was skipped"); /* other members may have understood it */
    }
    if (apply->effects & KV_EFFECT_CHECKPOINT) {
        batches_want_checkpoint(core);
    }
    if (apply->effects & KV_EFFECT_CLUSTER_VERSION) {
        kv_update_storage_version(core->kv);
    }
    offer_own_write(core);
    respond(core);
    report_unclaimed_write(core);
    shared_unref(core->apply.data);
    core->apply.data = NULL;
    clear_arena(core);
}

static size_t operations(const Etcdserverpb__InternalRaftRequest *request)
{
    return request == NULL || request->txn == NULL ? 0 : request->txn->n_success + request->txn->n_failure;
}

/* An entry's cost in units of a small put, from its size, its operations and the pending bytes that it added. */
static uint64_t entry_cost(const struct core *core, size_t pending_before)
{
    size_t pending = kv_pending_bytes(core->kv);
    return 1 + operations(core->apply.entry.request) / 4 + core->apply.entry.data.len / 4096 +
           (pending > pending_before ? pending - pending_before : 0) / 1024;
}

/* The ID alone is no proof: a peer can put it into another entry, whose response the caller would misread. */
static bool is_own_entry(const struct core *core, const struct core_request *request)
{
    return request != NULL && request->state == REQUEST_PROPOSED &&
           (request->data == core->apply.data || bytes_equal(shared_bytes(request->data), core->apply.entry.data));
}

/* Before each step, because a long entry's ID is known only after some steps. */
static void find_waiter(struct core *core)
{
    struct kv_apply *apply = &core->apply.entry;
    if (apply->request_id == 0 || core->apply.foreign) {
        return;
    }
    const struct core_request *request = propose_find(core, apply->request_id);
    if (!apply->wanted && !is_own_entry(core, request)) {
        core->apply.foreign = true;
        return;
    }
    apply->wanted = request != NULL;
    if (request != NULL) {
        apply->deferred.above_bytes = request->deferred.above_bytes;
    }
}

/* Applies as many entries as fit into this turn. Returns false if one long entry used up the turn's steps. */
static bool apply_entries(struct core *core)
{
    unsigned steps = 0;
    for (uint64_t cost = 0, looked = 0; cost < CORE_TURN_ENTRIES;) {
        size_t pending = kv_pending_bytes(core->kv);
        if (!core->apply.running && !start_entry(core)) {
            break;
        }
        find_waiter(core);
        int progress = kv_apply_step(core->kv, &core->apply.entry, KV_BUDGET);
        CHECK(progress >= 0, "entry %llu: %s", (unsigned long long)core->apply.entry.index, error_name(progress));
        if (progress == KV_MORE) {
            if (core_turn_overdue(core) || ++steps == CORE_TURN_STEPS) {
                return false;
            }
            continue;
        }
        cost += entry_cost(core, pending);
        finish_entry(core);
        if (cost >= looked + CORE_LEAST_ENTRIES) {
            if (core_turn_overdue(core)) {
                break;
            }
            looked = cost;
        }
    }
    return true;
}

/* A member catches up after it was cut off, paused or overloaded, as it does before it is ready. */
static void notice_lateness(struct core *core)
{
    bool behind = core->leader == RAFT_NONE || core->now_ms < core->proposals.held_until_ms ||
                  core->now_ms > core->apply.drained_ms + core->config.election_ms;
    if (behind && core_ready(core)) {
        core->apply.late_until_ms = core->now_ms + core->config.election_ms;
    }
}

bool apply_slice(struct core *core)
{
    uint64_t before = core->applied;
    notice_lateness(core);
    if (core->applied < core->commit) {
        core->clock_ns = core_clock_ns(core);
    }
    bool has_budget = apply_entries(core); /* if false, the entry may already have worked on the bulk delete */
    if (core->applied >= core->commit) {
        core->apply.drained_ms = core->now_ms;
    }
    if (core->applied > before) {
        raft_applied(core->raft, core->applied);
        forwarded_stand(core);
        propose_end_lost(core);
        backend_applied(core);
    }
    bool purging = kv_bulk_deleting(core->kv);
    if (purging && has_budget && kv_bulk_delete_step(core->kv, core_budget(core)) == KV_DONE) {
        backend_applied(core);
    }
    if (core->apply.spent.blocks != NULL) {
        arena_free_some(&core->apply.spent, SPENT_BLOCKS);
    }
    return core->apply.running || purging || core->apply.spent.blocks != NULL ||
           (core->applied < core->commit && !is_backpressured(core) && !core->log_read.out && !install_holds(core));
}

void apply_free(struct core *core)
{
    if (core->apply.running) {
        shared_unref(core->apply.data);
    }
    arena_free(&core->apply.arena);
    arena_free(&core->apply.spent);
}
