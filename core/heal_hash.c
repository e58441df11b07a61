/* Compares this member's hash with the other members', to find out whether this member is the wrong one. After a
 * rebuild, it also clears the CORRUPT alarms that the comparison disproves.
 *
 * One attempt: a linearizable read, the peers' hashes, a second linearizable read, and this member's hash. After the
 * second read, this member has applied every entry that a peer's hash includes. */
#include "core/core_impl.h"

#include "base/check.h"
#include <inttypes.h>
#include <stdio.h>

#define MAX_ATTEMPTS 6 /* unless an alarm or a rebuilt store waits for the result */
#define MAX_BACKOFF_SHIFT 8
#define MAX_TIMEOUT_SHIFT 4
#define ATTEMPTS_BEFORE_SERVING 3 /* a rebuilt member serves clients after this many, even without a result */

static bool alarm_is_active(const struct core *core)
{
    return kv_alarm(core->kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
}

static unsigned capped(unsigned value, unsigned max)
{
    return value < max ? value : max;
}

/* --- the end of an attempt ---------------------------------------------------------------------------------------- */

static void end_attempt(struct core *core)
{
    core->heal.hash.running = false;
    peer_hashes_free(&core->heal.hash.peers);
}

static void give_up(struct core *core, const char *reason)
{
    end_attempt(core);
    core->heal.hash.verdict = HEAL_UNDECIDED;
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPARE_UNDECIDED, .reason = reason});
}

static void retry(struct core *core, const char *reason)
{
    struct heal_hash *state = &core->heal.hash;
    if (core->stopping) {
        end_attempt(core);
        return;
    }
    if (++state->attempts >= MAX_ATTEMPTS && !state->unconfirmed && !alarm_is_active(core)) {
        give_up(core, reason);
        return;
    }
    end_attempt(core);
    state->wanted = state->reason;
    state->due_ms =
        core->now_ms + ((uint64_t)core->config.election_ms << capped(state->attempts - 1, MAX_BACKOFF_SHIFT));
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPARE_UNDECIDED, .reason = reason, .error = ERR_AGAIN});
}

static void report_difference(struct core *core, struct kv_hash_result majority, size_t count)
{
    struct heal_hash *state = &core->heal.hash;
    end_attempt(core);
    state->verdict = HEAL_DIFFERS;
    event_add(core,
              &(struct core_event){.kind = state->unconfirmed ? CORE_EVENT_REBUILD_FAILED : CORE_EVENT_COMPARE_DIFFERS,
                                   .own = state->own.hash,
                                   .other = majority,
                                   .count = count});
    if (state->unconfirmed) {
        heal_notify(core, CORE_HEAL_HASH_DIFFERS_AGAIN);
        return;
    }
    char reason[200];
    snprintf(reason, sizeof reason,
             "the hash is %" PRIu32 " at revision %" PRId64 ", but %zu other members agree on %" PRIu32
             " at revision %" PRId64,
             state->own.hash.hash, state->own.hash.hash_revision, count, majority.hash, majority.hash_revision);
    core->env->damaged(core->env, CORE_DAMAGE_HASH, reason);
}

/* --- counting ----------------------------------------------------------------------------------------------------- */

static bool same_range(const struct kv_hash_result *a, const struct kv_hash_result *b)
{
    return a->hash_revision == b->hash_revision && a->compact_revision == b->compact_revision;
}

static bool covers(const struct peer_hash *peer, const struct kv_hash_result *result)
{
    return peer->answered && same_range(&peer->result, result);
}

static bool is_voter(const struct core *core, uint64_t id)
{
    const struct kv_member *member = kv_member(core->kv, id);
    return member != NULL && !member->learner;
}

static size_t quorum(const struct core *core)
{
    size_t count, voters = 0;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        voters += !members[i].learner;
    }
    return voters / 2 + 1;
}

/* The other voters that reported this hash, and whose stores have reached min_revision. */
static size_t voters_with(const struct core *core, const struct kv_hash_result *result, int64_t min_revision)
{
    const struct peer_hashes *peers = &core->heal.hash.peers;
    size_t count = 0;
    for (size_t i = 0; i < peers->count; i++) {
        const struct peer_hash *peer = &peers->peers[i];
        count += is_voter(core, peer->call.to) && covers(peer, result) && peer->result.hash == result->hash &&
                 peer->result.current_revision >= min_revision;
    }
    return count;
}

/* The hash that a quorum agrees on without this member, or NULL. */
static const struct kv_hash_result *majority_hash(const struct core *core)
{
    const struct peer_hashes *peers = &core->heal.hash.peers;
    for (size_t i = 0; i < peers->count; i++) {
        if (peers->peers[i].answered && voters_with(core, &peers->peers[i].result, 0) >= quorum(core)) {
            return &peers->peers[i].result;
        }
    }
    return NULL;
}

static bool all_voters_compared(const struct core *core)
{
    const struct heal_hash *state = &core->heal.hash;
    bool all = true;
    for (size_t i = 0; i < state->peers.count; i++) {
        all &= !is_voter(core, state->peers.peers[i].call.to) || covers(&state->peers.peers[i], &state->own.hash);
    }
    return all;
}

/* --- clearing alarms after a rebuild ------------------------------------------------------------------------------ */

static const char NOT_COMPARED[] = "a member with a CORRUPT alarm could not be compared";

/* Why an alarm for this member must stay, or NULL. An alarm can name a member whose data is right: the periodic check
 * accuses a follower if the leader differs from it. */
static const char *reason_to_keep(const struct core *core, uint64_t id)
{
    const struct heal_hash *state = &core->heal.hash;
    const char *reason = id == core->config.member_id ? NULL : "the alarm names no current member";
    for (size_t i = 0; i < state->peers.count; i++) {
        const struct peer_hash *peer = &state->peers.peers[i];
        if (covers(peer, &state->own.hash) && peer->result.hash != state->own.hash.hash) {
            return "another member's hash still differs";
        }
        if (peer->call.to == id) {
            reason = covers(peer, &state->own.hash) ? NULL : NOT_COMPARED;
        }
    }
    return reason;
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
              &(struct core_event){.kind = CORE_EVENT_ALARM_CLEARED, .member = own->core->heal.hash.disarming});
    clear_alarms(own->core);
}

static void disarm(struct core *core, uint64_t id)
{
    struct heal_hash *state = &core->heal.hash;
    state->disarming = id;
    alarm_propose(core, &state->disarm, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE,
                  ETCDSERVERPB__ALARM_TYPE__CORRUPT, id, disarmed);
    if (!state->disarm.in_flight) {
        retry(core, "the CORRUPT alarm could not be cleared");
    }
}

/* The position of the first alarm that stays for this reason (NULL: that need not stay), or count. */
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
        end_attempt(core);
        core->heal.hash.unconfirmed = false;
        heal_notify(core, CORE_HEAL_HASH_AGREES);
    }
    arena_free(&arena);
}

/* --- the steps of an attempt -------------------------------------------------------------------------------------- */

static void decide(struct core *core)
{
    struct heal_hash *state = &core->heal.hash;
    const struct kv_hash_result *own = &state->own.hash, *majority = majority_hash(core);
    size_t agreeing = voters_with(core, own, 0);
    /* If no key is live, a compaction at this very revision changes the hash (kv_hash_result.bare). */
    bool ambiguous =
        own->bare && kv_compact_revision(core->kv) >= own->hash_revision && own->compact_revision < own->hash_revision;
    bool differs = majority != NULL && same_range(own, majority) && own->hash != majority->hash && !ambiguous;
    bool behind = majority != NULL && voters_with(core, majority, kv_revision(core->kv) + 1) >= quorum(core);
    if (differs || behind) {
        report_difference(core, *majority, voters_with(core, majority, 0));
    } else if (agreeing + is_voter(core, core->config.member_id) >= quorum(core)) {
        state->verdict = HEAL_AGREES;
        event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPARE_AGREES, .own = *own, .count = agreeing});
        if (state->unconfirmed) {
            clear_alarms(core);
        } else {
            end_attempt(core);
        }
    } else if (all_voters_compared(core) && !ambiguous) {
        give_up(core, "no majority of the voters agrees on one hash");
    } else {
        retry(core, "too few members reported a hash for the same revisions");
    }
}

static void hashed(struct core_hash *hash, int error)
{
    struct core *core = hash->core;
    core->heal.hash.own.hash = hash->result;
    free(hash);
    if (error != 0 || core->stopping) {
        retry(core, error_text(error));
    } else {
        decide(core);
    }
}

static void hash_own_store(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    if (error != 0 || core->stopping) {
        retry(core, error_text(error));
        return;
    }
    /* If this member's revision is ahead of the majority's, it hashes the part that they have in common. */
    const struct kv_hash_result *majority = majority_hash(core);
    int64_t revision = core->heal.hash.revision;
    if (majority != NULL && majority->hash_revision < kv_revision(core->kv)) {
        revision = majority->hash_revision;
    }
    struct core_hash *hash = mem_zalloc(sizeof *hash);
    hash->done = hashed;
    error = core_hash(core, hash, KV_HASH_KV, revision);
    if (error != 0) {
        hashed(hash, error == CORE_READY ? 0 : error);
    }
}

static void read_then(struct core *core, void (*then)(struct core_request *, int, ProtobufCMessage *))
{
    core->heal.hash.barrier = (struct core_request){.done = then, .owner = core};
    int error = core_barrier(core, &core->heal.hash.barrier);
    if (error != 0) {
        retry(core, error_text(error));
    }
}

static void peers_hashed(struct peer_hashes *peers)
{
    int64_t asked = peers->core->heal.hash.revision;
    for (size_t i = 0; i < peers->count; i++) {
        struct kv_hash_result *result = &peers->peers[i].result;
        if (result->hash_revision == 0) { /* early releases of etcd 3.5 omit it */
            result->hash_revision = asked != 0 ? asked : result->current_revision;
        }
    }
    read_then(peers->core, hash_own_store);
}

/* Under load, only a fixed revision is comparable. But peers that lack that revision refuse it, and peers that
 * compacted at it answer from a cache that a rebuilt store does not have. So every other attempt asks for their current
 * revision. A CORRUPT alarm stops all writes, which makes the current revision the better choice. */
static void ask_peers(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    struct heal_hash *state = &core->heal.hash;
    if (error != 0 || core->stopping) {
        retry(core, error_text(error));
        return;
    }
    state->revision = alarm_is_active(core) || state->attempts % 2 == 1 ? 0 : kv_revision(core->kv);
    state->peers.done = peers_hashed;
    state->peers.timeout_ms = core->config.request_timeout_ms << capped(state->attempts, MAX_TIMEOUT_SHIFT);
    peer_hashes_ask(core, &state->peers, state->revision);
    if (state->peers.count == 0) {
        peers_hashed(&state->peers);
    }
}

/* --- when to compare ---------------------------------------------------------------------------------------------- */

void heal_hash_compare(struct core *core, const char *reason)
{
    struct heal_hash *state = &core->heal.hash;
    size_t members;
    (void)kv_members(core->kv, &members);
    if (!heal_enabled(core) || state->verdict == HEAL_DIFFERS || (members == 1 && !state->unconfirmed)) {
        return;
    }
    state->wanted = reason;
    state->verdict = HEAL_PENDING;
    state->attempts = 0;
    state->due_ms = 0;
}

void core_compare_hash(struct core *core)
{
    heal_hash_compare(core, "a scrub has finished");
}

void heal_hash_init(struct core *core)
{
    core->heal.hash.unconfirmed = core->config.hash_rebuilt && heal_enabled(core);
    if (core->heal.hash.unconfirmed) {
        heal_hash_compare(core, "the database was rebuilt");
    }
}

/* Without a leader, the linearizable read could only fail. */
static bool is_waiting(const struct core *core)
{
    const struct heal_hash *state = &core->heal.hash;
    return state->wanted != NULL && !state->running && state->verdict != HEAL_DIFFERS && !core->stopping &&
           core->leader != RAFT_NONE;
}

void heal_hash_slice(struct core *core)
{
    struct heal_hash *state = &core->heal.hash;
    bool alarm = alarm_is_active(core);
    if (alarm && (!state->alarm_seen || state->alarm_changes != core->stats.alarm_changes_total)) {
        heal_hash_compare(core, "a CORRUPT alarm is active");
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

uint64_t heal_hash_deadline(const struct core *core)
{
    return is_waiting(core) ? core->heal.hash.due_ms : UINT64_MAX;
}

/* A read, a hash or a proposal that is under way ends by itself, with an error. */
void heal_hash_stop(struct core *core)
{
    peer_hashes_free(&core->heal.hash.peers);
}

bool heal_hash_holds_clients(const struct core *core)
{
    const struct heal_hash *state = &core->heal.hash;
    return state->verdict == HEAL_DIFFERS ||
           (state->unconfirmed && state->verdict == HEAL_PENDING && state->attempts < ATTEMPTS_BEFORE_SERVING);
}

bool core_store_suspect(const struct core *core)
{
    const struct heal_hash *state = &core->heal.hash;
    if (core->restart != NULL || state->verdict == HEAL_AGREES) {
        return core->restart != NULL;
    }
    struct arena arena = {0};
    size_t count;
    Etcdserverpb__AlarmMember **alarms = kv_alarms(core->kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT, &arena, &count);
    bool suspect = state->verdict == HEAL_DIFFERS || state->unconfirmed;
    for (size_t i = 0; i < count; i++) {
        suspect |= alarms[i]->memberid == core->config.member_id || alarms[i]->memberid == 0;
    }
    arena_free(&arena);
    return suspect;
}
