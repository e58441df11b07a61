/* Periodic corruption checks (beside.md, "Corruption checks"). The leader compares the members' hashes of all data,
 * or their compaction hashes. It raises the CORRUPT alarm for a member that differs, through the log. */
#include "core/core_impl.h"

#include "base/check.h"
#include "core/quorum.h"

/* --- raising alarms, one at a time -------------------------------------------------------------------------------- */

static void raised(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)error; /* after a failure, the next check finds the difference again */
    (void)response;
    ((struct core_own *)request->owner)->in_flight = false;
}

static void queue_alarm(struct core *core, uint64_t member)
{
    struct corrupt_check *check = &core->corrupt_check;
    if (check->accused_count < CORRUPT_ACCUSED) {
        check->accused[check->accused_count++] = member;
    }
}

static void raise_next(struct core *core)
{
    struct corrupt_check *check = &core->corrupt_check;
    if (check->accused_count == 0 || check->alarm.in_flight) {
        return;
    }
    alarm_propose(core, &check->alarm, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE,
                  ETCDSERVERPB__ALARM_TYPE__CORRUPT, check->accused[--check->accused_count], raised);
}

/* --- periodic check: own hash, the peers' hashes at its revision, a barrier, and the own hash again --------------- */

static void end_round(struct core *core)
{
    struct corrupt_check *check = &core->corrupt_check;
    peer_hashes_free(&check->data.peers);
    check->data.running = false;
    check->data.due_ms = core->now_ms + core->config.corrupt_check_ms;
}

static bool same_backend(const struct kv_hash_result *a, const struct kv_hash_result *b)
{
    return a->hash == b->hash || a->hash_revision != b->hash_revision || a->compact_revision != b->compact_revision;
}

/* Whether a peer's hash for the same revision can be compared with this member's. */
static bool comparable(const struct kv_hash_result *own, const struct kv_hash_result *peer)
{
    return peer->compact_revision == own->compact_revision && !own->bare;
}

/* Compares a peer's hash with the leader's hashes from before and after the request. Returns what is wrong, if any. */
static enum core_event_kind find_difference(const struct corrupt_check *check, const struct kv_hash_result *peer)
{
    const struct kv_hash_result *before = &check->data.before, *after = &check->data.after;
    if (peer->current_revision > after->current_revision) {
        return CORE_EVENT_REVISION_AHEAD;
    }
    if (peer->compact_revision > after->compact_revision) {
        return CORE_EVENT_COMPACT_AHEAD;
    }
    return comparable(before, peer) && peer->hash != before->hash ? CORE_EVENT_HASH_DIFFERS : CORE_EVENT_NONE;
}

/* Raises an alarm only for the first member that differs. If the leader is the wrong one, all of them differ. */
static void compare_data(struct core *core)
{
    struct corrupt_check *check = &core->corrupt_check;
    bool accused = !same_backend(&check->data.before, &check->data.after);
    size_t checked = 0;
    if (accused) {
        event_add(core, &(struct core_event){.kind = CORE_EVENT_OWN_HASH_CHANGED,
                                             .own = check->data.before,
                                             .other = check->data.after});
        queue_alarm(core, core->config.member_id);
    }
    for (size_t i = 0; i < check->data.peers.count; i++) {
        const struct peer_hash *peer = &check->data.peers.peers[i];
        enum core_event_kind wrong = peer->answered ? find_difference(check, &peer->result) : CORE_EVENT_NONE;
        checked += peer->answered;
        if (wrong == CORE_EVENT_NONE) {
            continue;
        }
        struct core_event note = {
            .kind = wrong, .member = peer->call.to, .own = check->data.after, .other = peer->result};
        note.own.hash = check->data.before.hash;
        event_add(core, &note);
        if (!accused) {
            queue_alarm(core, peer->call.to);
            accused = true;
        }
    }
    event_add(core, &(struct core_event){.kind = CORE_EVENT_DATA_CHECKED, .count = checked});
}

/* --- initial check, before the member serves clients -------------------------------------------------------------- */

static void end_initial(struct core *core, int error)
{
    core->corrupt_check.initial = error == 0 ? INITIAL_OVER : INITIAL_FAILED;
    event_add(core, &(struct core_event){.kind = CORE_EVENT_INITIAL_END, .error = error});
    end_round(core);
}

/* A peer that does not respond or has another compact revision cannot be compared, and does not fail the check. */
static void compare_initial(struct core *core)
{
    const struct corrupt_check *check = &core->corrupt_check;
    const struct kv_hash_result *own = &check->data.before;
    int error = 0;
    for (size_t i = 0; i < check->data.peers.count; i++) {
        const struct peer_hash *peer = &check->data.peers.peers[i];
        struct core_event note = {
            .kind = CORE_EVENT_INITIAL_UNKNOWN, .member = peer->call.to, .own = *own, .other = peer->result};
        if (peer->answered && peer->result.hash == own->hash) {
            continue;
        }
        if (peer->answered && comparable(own, &peer->result)) {
            note.kind = CORE_EVENT_INITIAL_DIFFERS;
            error = ERR_CORRUPT;
        } else if (peer->answered) {
            note.kind = CORE_EVENT_INITIAL_COMPACTED;
        }
        event_add(core, &note);
    }
    if (error != 0 && repair_enabled(core)) { /* a peer that differs may be the wrong one */
        core->corrupt_check.initial = INITIAL_DISPUTED;
        repair_hash_compare(core, "the initial corruption check found a difference");
        return;
    }
    end_initial(core, error);
}

/* If the evidence against this member suffices, the check never ends: the host restarts the member. */
static void settle_initial(struct core *core)
{
    enum repair_verdict verdict = core->repair.hash.verdict;
    if (core->corrupt_check.initial == INITIAL_DISPUTED && (verdict == REPAIR_AGREES || repair_hash_unresolved(core))) {
        end_initial(core, verdict == REPAIR_AGREES ? 0 : ERR_CORRUPT);
    }
}

bool corrupt_initial_over(const struct core *core)
{
    return !core->config.initial_corrupt_check || core->corrupt_check.initial == INITIAL_OVER;
}

/* --- the steps of a round ----------------------------------------------------------------------------------------- */

static void take_hash(struct core *core, struct kv_hash_result *into, void (*then)(struct core *core));

static void hashed(struct core_hash *hash, int error)
{
    struct core *core = hash->core;
    struct corrupt_check *check = &core->corrupt_check;
    *check->data.into = hash->result;
    free(hash);
    if (error != 0 && !core->stopping && check->initial == INITIAL_RUNS) {
        end_initial(core, error);
    } else if (error != 0 || core->stopping) {
        end_round(core);
    } else {
        check->data.then(core);
    }
}

static void take_hash(struct core *core, struct kv_hash_result *into, void (*then)(struct core *core))
{
    struct corrupt_check *check = &core->corrupt_check;
    struct core_hash *hash = mem_zalloc(sizeof *hash);
    check->data.into = into;
    check->data.then = then;
    hash->done = hashed;
    int error = core_hash(core, hash, KV_HASH_KV, 0);
    if (error != 0) {
        hashed(hash, error == CORE_READY ? 0 : error);
    }
}

static void finish_data_check(struct core *core)
{
    if (core->leading) {
        compare_data(core);
    }
    end_round(core);
}

static void up_to_date(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    if (error != 0 || core->stopping) {
        end_round(core);
    } else {
        take_hash(core, &core->corrupt_check.data.after, finish_data_check);
    }
}

static void peers_hashed(struct peer_hashes *peers)
{
    struct core *core = peers->core;
    struct corrupt_check *check = &core->corrupt_check;
    if (check->initial == INITIAL_RUNS) {
        compare_initial(core);
        return;
    }
    check->data.barrier = (struct core_request){.done = up_to_date, .owner = core};
    if (core_barrier(core, &check->data.barrier) != 0) {
        end_round(core);
    }
}

static void ask_peers(struct core *core)
{
    struct peer_hashes *peers = &core->corrupt_check.data.peers;
    peers->done = peers_hashed;
    peer_hashes_ask(core, peers, core->corrupt_check.data.before.hash_revision);
    if (peers->count == 0) {
        peers_hashed(peers);
    }
}

/* --- compaction hashes: newest first, until one can be compared on all members ------------------------------------ */

static void end_compactions(struct core *core)
{
    struct corrupt_check *check = &core->corrupt_check;
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPACTIONS_CHECKED, .count = check->compactions.at});
    peer_hashes_free(&check->compactions.peers);
    check->compactions.running = false;
    check->compactions.due_ms = core->now_ms + core->config.compact_hash_check_ms;
}

static bool same_compaction(const struct peer_hash *peer, const struct kv_hash_result *own)
{
    return peer->answered && comparable(own, &peer->result);
}

static size_t with_hash(const struct corrupt_check *check, const struct kv_hash_result *own, uint32_t hash)
{
    const struct peer_hashes *peers = &check->compactions.peers;
    size_t count = own->hash == hash;
    for (size_t i = 0; i < peers->count; i++) {
        count += same_compaction(&peers->peers[i], own) && peers->peers[i].result.hash == hash;
    }
    return count;
}

/* Raises alarms for the members outside the majority. Without a majority, raises one alarm for member ID 0. */
static void alarm_minority(struct core *core, const struct kv_hash_result *own)
{
    struct corrupt_check *check = &core->corrupt_check;
    const struct peer_hashes *peers = &check->compactions.peers;
    const size_t quorum = quorum_size(peers->count + 1); /* with learners, as in etcd */
    bool own_good = with_hash(check, own, own->hash) >= quorum, any = own_good;
    for (size_t i = 0; i < peers->count; i++) {
        any |= same_compaction(&peers->peers[i], own) && with_hash(check, own, peers->peers[i].result.hash) >= quorum;
    }
    if (!any) {
        queue_alarm(core, 0);
    } else if (!own_good) {
        queue_alarm(core, core->config.member_id);
    }
    for (size_t i = 0; i < peers->count; i++) {
        const struct peer_hash *peer = &peers->peers[i];
        if (!same_compaction(peer, own) || (any && with_hash(check, own, peer->result.hash) >= quorum)) {
            continue;
        }
        event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPACTION_DIFFERS,
                                             .member = peer->call.to,
                                             .own = *own,
                                             .other = peer->result,
                                             .quorum = any});
        if (any) {
            queue_alarm(core, peer->call.to);
        }
    }
    if (any && !own_good) {
        event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPACTION_DIFFERS,
                                             .member = core->config.member_id,
                                             .own = *own,
                                             .other = *own,
                                             .quorum = true});
    }
}

/* Returns false if some member could not be compared, so that an older hash should be tried. */
static bool compare_compaction(struct core *core, const struct kv_hash_result *own)
{
    struct corrupt_check *check = &core->corrupt_check;
    const struct peer_hashes *peers = &check->compactions.peers;
    size_t compared = 0;
    for (size_t i = 0; i < peers->count; i++) {
        compared += same_compaction(&peers->peers[i], own);
    }
    if (with_hash(check, own, own->hash) != compared + 1) {
        alarm_minority(core, own);
        return true;
    }
    if (compared < peers->count) {
        event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPACTION_SKIPPED, .count = compared, .own = *own});
        return false;
    }
    check->compactions.latest = own->hash_revision;
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPACTION_SAME, .count = compared, .own = *own});
    return true;
}

static void next_compaction(struct core *core);

static void compactions_hashed(struct peer_hashes *peers)
{
    struct core *core = peers->core;
    struct corrupt_check *check = &core->corrupt_check;
    const struct kv_hash_result *own = &check->compactions.own[check->compactions.at++];
    if (!core->leading || compare_compaction(core, own)) {
        end_compactions(core);
        return;
    }
    peer_hashes_free(peers);
    next_compaction(core);
}

static void next_compaction(struct core *core)
{
    struct corrupt_check *check = &core->corrupt_check;
    if (check->compactions.at == check->compactions.count) {
        end_compactions(core);
        return;
    }
    int64_t revision = check->compactions.own[check->compactions.at].hash_revision;
    check->compactions.peers.done = compactions_hashed;
    peer_hashes_ask(core, &check->compactions.peers, revision);
    if (check->compactions.peers.count == 0) { /* there are no peers to compare with */
        check->compactions.at = check->compactions.count;
        end_compactions(core);
    }
}

static void begin_compactions(struct core *core)
{
    struct corrupt_check *check = &core->corrupt_check;
    check->compactions.running = true;
    check->compactions.at = 0;
    check->compactions.count =
        kv_compact_hashes(core->kv, check->compactions.latest, check->compactions.own, CORRUPT_COMPACTIONS);
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPACTIONS_BEGIN});
    next_compaction(core);
}

/* --- scheduling --------------------------------------------------------------------------------------------------- */

/* Every member runs the timer from its start, but only the leader runs the check. */
static bool is_due(const struct core *core, uint64_t interval_ms, bool running, uint64_t *due_ms)
{
    if (interval_ms == 0 || running || core->now_ms < *due_ms) {
        return false;
    }
    bool first = *due_ms == 0;
    *due_ms = core->now_ms + interval_ms;
    return !first && core->leading && !core->stopping;
}

void corrupt_check_slice(struct core *core)
{
    struct corrupt_check *check = &core->corrupt_check;
    if (core->config.initial_corrupt_check && check->initial == INITIAL_NONE) {
        check->initial = INITIAL_RUNS;
        check->data.running = true;
        event_add(core, &(struct core_event){.kind = CORE_EVENT_INITIAL_BEGIN});
        take_hash(core, &check->data.before, ask_peers);
    }
    settle_initial(core);
    if (is_due(core, core->config.corrupt_check_ms, check->data.running, &check->data.due_ms)) {
        check->data.running = true;
        take_hash(core, &check->data.before, ask_peers);
    }
    if (is_due(core, core->config.compact_hash_check_ms, check->compactions.running, &check->compactions.due_ms)) {
        begin_compactions(core);
    }
    raise_next(core);
}

uint64_t corrupt_check_deadline(const struct core *core)
{
    const struct corrupt_check *check = &core->corrupt_check;
    uint64_t data = core->config.corrupt_check_ms == 0 || check->data.running ? UINT64_MAX : check->data.due_ms;
    uint64_t compactions =
        core->config.compact_hash_check_ms == 0 || check->compactions.running ? UINT64_MAX : check->compactions.due_ms;
    return data < compactions ? data : compactions;
}

/* A hash or a barrier in progress fails without any action here. */
void corrupt_check_stop(struct core *core)
{
    peer_hashes_free(&core->corrupt_check.data.peers);
    peer_hashes_free(&core->corrupt_check.compactions.peers);
    core->corrupt_check.accused_count = 0;
}
