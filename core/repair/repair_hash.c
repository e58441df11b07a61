/* Compares this member's hash with the other members', to find out whether this member is the wrong one. After a
 * rebuild or a restore, it also clears the CORRUPT alarms that the comparison disproves.
 *
 * One attempt: a linearizable read, the peers' hashes, a second linearizable read, and this member's hash. After the
 * second read, this member has applied every entry that a peer's hash includes. repair_evidence.c weighs the responses. */
#include "core/core_impl.h"

#include "base/law.h"
#include "core/quorum.h"
#include "kv/cluster/inherited_alarms.h"
#include <inttypes.h>
#include <stdio.h>

#define MAX_ATTEMPTS 6 /* unless an alarm or a rebuilt backend waits for the result */
#define MAX_BACKOFF_SHIFT 8
#define MAX_TIMEOUT_SHIFT 4
/* After this many inconclusive attempts, a rebuilt member serves clients, and a member sends snapshots for repairs. */
#define ATTEMPTS_BEFORE_SERVING 3

static bool alarm_is_active(const struct core *core)
{
    return kv_alarm(core->kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
}

/* Whether CORRUPT alarms are active, and all of them are about the cluster that this one replaced. */
static bool alarms_are_inherited(const struct core *core)
{
    struct arena arena = {0};
    size_t count, inherited = 0;
    Etcdserverpb__AlarmMember **alarms = kv_alarms(core->kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        inherited += kv_alarm_inherited(core->kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT, alarms[i]->memberid);
    }
    arena_free(&arena);
    return count > 0 && inherited == count;
}

static unsigned capped(unsigned value, unsigned max)
{
    return value < max ? value : max;
}

/* --- the end of an attempt ---------------------------------------------------------------------------------------- */

static void end_attempt(struct core *core)
{
    core->repair.hash.running = false;
    peer_hashes_free(&core->repair.hash.peers);
}

static void end_undecided(struct core *core, const char *reason)
{
    end_attempt(core);
    core->repair.hash.verdict = REPAIR_UNDECIDED;
    core->repair.doubt.compared_ms = core->now_ms;
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPARE_UNDECIDED, .reason = reason});
}

static void retry(struct core *core, const char *reason)
{
    struct repair_hash *state = &core->repair.hash;
    if (core->stopping) {
        end_attempt(core);
        return;
    }
    if (++state->attempts >= MAX_ATTEMPTS && !state->unconfirmed && !alarm_is_active(core)) {
        end_undecided(core, reason);
        return;
    }
    end_attempt(core);
    if (state->attempts >= ATTEMPTS_BEFORE_SERVING) {
        core->repair.doubt.compared_ms = core->now_ms;
    }
    state->wanted = state->reason;
    state->due_ms =
        core->now_ms + ((uint64_t)core->config.election_ms << capped(state->attempts - 1, MAX_BACKOFF_SHIFT));
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPARE_UNDECIDED, .reason = reason, .error = ERR_AGAIN});
}

/* A peer's snapshot is the best source. If a backend built from one differs too, another rebuild cannot help. */
static bool was_downloaded(const struct core *core)
{
    return core->repair.hash.unconfirmed && !core->config.backend_replayed;
}

static void report_difference(struct core *core, const struct repair_evidence *evidence)
{
    struct repair_hash *state = &core->repair.hash;
    CHECK_LAW(9,
              repair_enabled(core) && evidence->refuted &&
                  quorum_is_met(evidence->majority_count, kv_voter_count(core->kv)),
              "intact data is replaced only against a quorum");
    const struct kv_hash_result own = state->own.hash, majority = evidence->majority->result;
    const enum repair_relation relation = repair_relation(core, evidence->majority);
    end_attempt(core);
    state->verdict = REPAIR_DIFFERS;
    event_add(core, &(struct core_event){.kind = was_downloaded(core) ? CORE_EVENT_REBUILD_FAILED
                                                                      : CORE_EVENT_COMPARE_DIFFERS,
                                         .own = own,
                                         .other = majority,
                                         .reason = repair_relation_name(relation),
                                         .count = evidence->majority_count});
    if (was_downloaded(core)) {
        repair_notify(core, CORE_REPAIR_HASH_DIFFERS_AGAIN);
        return;
    }
    char reason[200];
    if (relation == REPAIR_OTHER_KEYS) {
        snprintf(reason, sizeof reason,
                 "the hash is %" PRIu32 " at revision %" PRId64 ", but %zu other members agree on %" PRIu32
                 " at revision %" PRId64,
                 own.hash, own.hash_revision, evidence->majority_count, majority.hash, majority.hash_revision);
    } else {
        snprintf(reason, sizeof reason, "the rebuilt database differs from %zu other members in its %s",
                 evidence->majority_count, repair_relation_name(relation));
    }
    core->env->damaged(core->env, CORE_DAMAGE_HASH, reason);
}

/* --- clearing alarms after a rebuild or a restore ----------------------------------------------------------------- */

static const char NOT_COMPARED[] = "a member with a CORRUPT alarm could not be compared";

/* Why an alarm for this member must stay, or NULL. An alarm can name a member whose data is right: the periodic check
 * accuses a follower if the leader differs from it. */
static const char *reason_to_keep(const struct core *core, uint64_t id)
{
    const struct repair_hash *state = &core->repair.hash;
    if (alarms_are_inherited(core)) { /* each voter may have been restored from another source */
        const struct repair_evidence evidence = repair_evidence(core);
        if (evidence.different == 0) {
            return evidence.complete ? NULL : NOT_COMPARED;
        }
    }
    const char *reason = id == core->config.member_id      ? NULL
                         : kv_member(core->kv, id) != NULL ? NOT_COMPARED
                                                           : "the alarm names no current member";
    for (size_t i = 0; i < state->peers.count; i++) {
        const struct peer_hash *peer = &state->peers.peers[i];
        const enum repair_relation relation = repair_relation(core, peer);
        if (relation != REPAIR_SAME && relation != REPAIR_INCOMPARABLE) {
            return "another member's hash still differs";
        }
        if (peer->call.to == id && relation == REPAIR_SAME) {
            reason = NULL;
        }
    }
    return reason;
}

static void confirm_rebuild(struct core *core)
{
    CHECK_LAW(10, core->repair.hash.unconfirmed && !core->repair.hash.held, "a rebuild that differs is not confirmed");
    end_attempt(core);
    core->repair.hash.unconfirmed = false;
    repair_notify(core, CORE_REPAIR_HASH_AGREES);
}

static void clear_alarms(struct core *core);

static void disarmed(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_own *own = request->owner;
    own->in_flight = false;
    if (error != 0) {
        retry(own->core, error_text(error));
        return;
    }
    event_add(own->core,
              &(struct core_event){.kind = CORE_EVENT_ALARM_CLEARED, .member = own->core->repair.hash.disarming});
    clear_alarms(own->core);
}

static void disarm(struct core *core, uint64_t id)
{
    struct repair_hash *state = &core->repair.hash;
    CHECK((state->unconfirmed || alarms_are_inherited(core)) && !state->held,
          "only a verified rebuild or restore clears CORRUPT alarms");
    state->disarming = id;
    alarm_propose(core, &state->disarm, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE,
                  ETCDSERVERPB__ALARM_TYPE__CORRUPT, id, disarmed);
    if (!state->disarm.in_flight) {
        retry(core, "the CORRUPT alarm could not be cleared");
    }
}

/* The index of the first alarm for which reason_to_keep returns `reason` (which may be NULL), or `count`. */
static size_t find_alarm(const struct core *core, Etcdserverpb__AlarmMember *const *alarms, size_t count,
                         const char *reason)
{
    size_t i = 0;
    while (i < count && reason_to_keep(core, alarms[i]->memberid) != reason) {
        i++;
    }
    return i;
}

static void clear_alarms(struct core *core)
{
    if (!core->repair.hash.unconfirmed && (!alarms_are_inherited(core) || repair_evidence(core).different > 0)) {
        end_attempt(core);
        return;
    }
    struct arena arena = {0};
    size_t count;
    Etcdserverpb__AlarmMember **alarms = kv_alarms(core->kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT, &arena, &count);
    size_t disproved = find_alarm(core, alarms, count, NULL);
    if (disproved < count) {
        disarm(core, alarms[disproved]->memberid);
    } else if (find_alarm(core, alarms, count, NOT_COMPARED) < count) {
        retry(core, NOT_COMPARED);
    } else {
        for (size_t i = 0; i < count; i++) {
            event_add(core, &(struct core_event){.kind = CORE_EVENT_ALARM_KEPT,
                                                 .member = alarms[i]->memberid,
                                                 .reason = reason_to_keep(core, alarms[i]->memberid)});
        }
        confirm_rebuild(core);
    }
    arena_free(&arena);
}

/* --- the steps of an attempt -------------------------------------------------------------------------------------- */

static size_t removed_count(const struct core *core)
{
    size_t count;
    (void)kv_members_removed(core->kv, &count);
    return count;
}

static void agree(struct core *core, const struct repair_evidence *evidence)
{
    struct repair_hash *state = &core->repair.hash;
    state->verdict = REPAIR_AGREES;
    event_add(core, &(struct core_event){
                        .kind = CORE_EVENT_COMPARE_AGREES, .own = state->own.hash, .count = evidence->same_voters});
    clear_alarms(core);
}

static void decide(struct core *core)
{
    struct repair_hash *state = &core->repair.hash;
    state->own.after = peer_hashes_summary(core);
    state->own.removed_after = removed_count(core);
    const struct repair_evidence evidence = repair_evidence(core);
    const bool was_held = state->held;
    if (state->unconfirmed && (evidence.same > 0 || evidence.different > 0 || evidence.agrees)) {
        state->held = evidence.different > 0 && (evidence.same == 0 || evidence.majority != NULL);
    }
    repair_doubt_record(core, &evidence);
    if (evidence.refuted) {
        report_difference(core, &evidence);
    } else if (state->held) {
        if (!was_held) {
            event_add(core, &(struct core_event){.kind = CORE_EVENT_REBUILD_HELD});
        }
        retry(core, "the rebuilt database differs from another member's");
    } else if (evidence.agrees) {
        agree(core, &evidence);
    } else if (evidence.majority != NULL) {
        end_undecided(
            core,
            "a majority has another hash, but it is not proven to be independent and of this member's cluster history");
    } else if (evidence.complete) {
        end_undecided(core, "no majority of the voters agrees on one hash");
    } else {
        retry(core, "too few members reported a hash for the same revisions");
    }
}

static void hashed(struct core_hash *hash, int error)
{
    struct core *core = hash->core;
    core->repair.hash.own.hash = hash->result;
    free(hash);
    if (error != 0 || core->stopping) {
        retry(core, error_text(error));
    } else if (core->repair.hash.installs != core->stats.snapshots_installed_total) {
        retry(core, "a snapshot has replaced the database");
    } else {
        decide(core);
    }
}

static void hash_own_backend(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    if (error != 0 || core->stopping) {
        retry(core, error_text(error));
        return;
    }
    struct core_hash *hash = mem_zalloc(sizeof *hash);
    hash->done = hashed;
    error = core_hash(core, hash, KV_HASH_KV, repair_common_revision(core));
    if (error != 0) {
        hashed(hash, error == CORE_READY ? 0 : error);
    }
}

static void read_then(struct core *core, void (*then)(struct core_request *, int, ProtobufCMessage *))
{
    core->repair.hash.barrier = (struct core_request){.done = then, .owner = core};
    int error = core_barrier(core, &core->repair.hash.barrier);
    if (error != 0) {
        retry(core, error_text(error));
    }
}

static void peers_hashed(struct peer_hashes *peers)
{
    int64_t asked = peers->core->repair.hash.revision;
    for (size_t i = 0; i < peers->count; i++) {
        struct kv_hash_result *result = &peers->peers[i].result;
        if (result->hash_revision == 0) { /* early releases of etcd 3.5 omit it */
            result->hash_revision = asked != 0 ? asked : result->current_revision;
        }
    }
    read_then(peers->core, hash_own_backend);
}

/* Under load, only a fixed revision is comparable. But peers that lack that revision refuse it, and peers that
 * compacted at it respond from a cache that a rebuilt backend does not have. So every other attempt asks for their
 * current revision. A CORRUPT alarm stops all writes, which makes the current revision the better choice. */
static void ask_peers(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    struct repair_hash *state = &core->repair.hash;
    if (error != 0 || core->stopping) {
        retry(core, error_text(error));
        return;
    }
    state->revision = alarm_is_active(core) || state->attempts % 2 == 1 ? 0 : kv_revision(core->kv);
    state->installs = core->stats.snapshots_installed_total;
    state->own.before = peer_hashes_summary(core);
    state->own.removed_before = removed_count(core);
    state->peers.done = peers_hashed;
    state->peers.connected_only = true;
    state->peers.timeout_ms = core->config.request_timeout_ms << capped(state->attempts, MAX_TIMEOUT_SHIFT);
    peer_hashes_ask(core, &state->peers, state->revision);
    if (state->peers.count == 0) {
        peers_hashed(&state->peers);
    }
}

/* --- when to compare ---------------------------------------------------------------------------------------------- */

void repair_hash_compare(struct core *core, const char *reason)
{
    struct repair_hash *state = &core->repair.hash;
    size_t members;
    (void)kv_members(core->kv, &members);
    if (!repair_enabled(core) || state->verdict == REPAIR_DIFFERS ||
        (members == 1 && !state->unconfirmed && !alarms_are_inherited(core))) {
        return;
    }
    state->wanted = reason;
    state->verdict = REPAIR_PENDING;
    state->attempts = 0;
    state->due_ms = 0;
}

void repair_hash_hurry(struct core *core, const char *reason)
{
    const struct repair_hash *state = &core->repair.hash;
    if (!state->running && (state->wanted == NULL || state->attempts >= ATTEMPTS_BEFORE_SERVING)) {
        repair_hash_compare(core, reason);
    }
}

void core_compare_hash(struct core *core)
{
    repair_hash_compare(core, "a scrub has finished");
}

void repair_hash_published(struct core *core)
{
    if (alarms_are_inherited(core)) {
        repair_hash_compare(core, "the data came with a CORRUPT alarm");
    }
}

void repair_hash_init(struct core *core)
{
    repair_doubt_init(core);
    core->repair.hash.unconfirmed =
        (core->config.hash_rebuilt || core->config.backend_replayed) && repair_enabled(core);
    if (core->repair.hash.unconfirmed) {
        repair_hash_compare(core, "the database was rebuilt");
    }
}

/* Without a leader, the linearizable read could only fail. */
static bool is_waiting(const struct core *core)
{
    const struct repair_hash *state = &core->repair.hash;
    return state->wanted != NULL && !state->running && state->verdict != REPAIR_DIFFERS && !core->stopping &&
           core->leader != RAFT_NONE;
}

void repair_hash_slice(struct core *core)
{
    struct repair_hash *state = &core->repair.hash;
    bool alarm = alarm_is_active(core);
    repair_doubt_slice(core);
    if (alarm && (!state->alarm_seen || state->alarm_changes != core->stats.alarm_changes_total)) {
        repair_hash_compare(core, "a CORRUPT alarm is active");
    }
    state->alarm_seen = alarm;
    state->alarm_changes = core->stats.alarm_changes_total;
    if (!is_waiting(core) || core->now_ms < state->due_ms) {
        return;
    }
    state->running = true;
    state->reason = state->wanted;
    state->wanted = NULL;
    if (state->attempts == 0) {
        event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPARE_BEGIN, .reason = state->reason});
    }
    read_then(core, ask_peers);
}

uint64_t repair_hash_deadline(const struct core *core)
{
    return is_waiting(core) ? core->repair.hash.due_ms : UINT64_MAX;
}

/* A barrier, a hash or a proposal in progress fails without any action here. */
void repair_hash_stop(struct core *core)
{
    peer_hashes_free(&core->repair.hash.peers);
}

bool repair_hash_holds_clients(const struct core *core)
{
    const struct repair_hash *state = &core->repair.hash;
    return state->verdict == REPAIR_DIFFERS || state->held ||
           (state->unconfirmed && state->verdict == REPAIR_PENDING && state->attempts < ATTEMPTS_BEFORE_SERVING);
}

bool repair_hash_unresolved(const struct core *core)
{
    const struct repair_hash *state = &core->repair.hash;
    return state->verdict == REPAIR_UNDECIDED ||
           (state->held && state->verdict == REPAIR_PENDING && state->attempts >= ATTEMPTS_BEFORE_SERVING);
}

bool core_backend_suspect(const struct core *core)
{
    const struct repair_hash *state = &core->repair.hash;
    if (core->restart != NULL || repair_doubt_unexplained(core)) {
        return true;
    }
    if (state->verdict == REPAIR_AGREES) {
        return false;
    }
    return state->verdict == REPAIR_DIFFERS || state->held || was_downloaded(core) ||
           alarm_is_raised(core, ETCDSERVERPB__ALARM_TYPE__CORRUPT, core->config.member_id) ||
           alarm_is_raised(core, ETCDSERVERPB__ALARM_TYPE__CORRUPT, 0);
}
