/* Tracks what the hash comparisons have left open: members that differ, and a backend that is not confirmed as an
 * independent copy. Compares again until those are settled, and keeps a doubtful backend from being copied. */
#include "core/core_impl.h"

#include "base/canary.h"
#include "kv/cluster/provenance.h"

#define MAX_FOLLOW_UP_SHIFT 12 /* about an hour, with the default election timeout */
#define RECENT_MS 5000         /* a comparison counts as recent for this long, plus an election timeout */
#define LEADERLESS_TIMEOUTS 5

static void set_provenance(struct core *core, enum kv_provenance provenance)
{
    kv_set_provenance(core->kv, provenance);
    batches_do_not_defer(core);
    backend_applied(core);
}

/* A member that has served without knowing its history ran etcd or an older release. */
void repair_doubt_init(struct core *core)
{
    const struct kv_member *self = kv_member(core->kv, core->config.member_id);
    core->repair.doubt.leader_ms = core->now_ms;
    if (repair_enabled(core) && core_history(core) == 0 && self != NULL && self->client_url_count > 0 &&
        kv_provenance(core->kv) == KV_INDEPENDENT) {
        set_provenance(core, KV_ADOPTED);
    }
}

/* --- differences -------------------------------------------------------------------------------------------------- */

static size_t position(const struct repair_doubt *doubt, uint64_t id)
{
    size_t i = 0;
    while (i < doubt->differing_count && doubt->differing[i] != id) {
        i++;
    }
    return i;
}

static void forget(struct repair_doubt *doubt, size_t at)
{
    doubt->differing[at] = doubt->differing[--doubt->differing_count];
}

/* A peer that cannot be compared keeps its earlier result. */
static void record_peer(struct core *core, const struct peer_hash *peer, bool log)
{
    struct repair_doubt *doubt = &core->repair.doubt;
    const enum repair_relation relation = repair_relation(core, peer);
    const size_t at = position(doubt, peer->call.to);
    const bool known = at < doubt->differing_count;
    if (relation == REPAIR_SAME && known) {
        forget(doubt, at);
    }
    if (relation == REPAIR_SAME || relation == REPAIR_INCOMPARABLE || known || at == REPAIR_PEERS) {
        return;
    }
    doubt->differing[doubt->differing_count++] = peer->call.to;
    doubt->revision = core->repair.hash.own.hash.hash_revision;
    doubt->follow_ups = 0;
    if (log) {
        event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPARE_CONFLICT,
                                             .member = peer->call.to,
                                             .own = core->repair.hash.own.hash,
                                             .other = peer->result,
                                             .reason = repair_relation_name(relation)});
    }
}

void repair_doubt_record(struct core *core, const struct repair_evidence *evidence)
{
    struct repair_doubt *doubt = &core->repair.doubt;
    const struct peer_hashes *peers = &core->repair.hash.peers;
    for (size_t i = 0; i < peers->count; i++) {
        record_peer(core, &peers->peers[i], !evidence->refuted);
    }
    doubt->backed = evidence->backed;
    if (evidence->agrees || evidence->different > 0) {
        doubt->compared_ms = core->now_ms;
    }
    if (evidence->confirms && evidence->majority == NULL && kv_provenance(core->kv) != KV_INDEPENDENT) {
        set_provenance(core, KV_INDEPENDENT);
        event_add(core, &(struct core_event){.kind = CORE_EVENT_BACKEND_CONFIRMED});
    }
}

struct core_hash_difference core_hash_difference(const struct core *core, struct arena *arena)
{
    const struct repair_doubt *doubt = &core->repair.doubt;
    struct core_hash_difference out = {
        .count = doubt->differing_count, .revision = doubt->revision, .backed = doubt->backed};
    if (out.count > 0) {
        out.members = memcpy(arena_alloc(arena, sizeof doubt->differing), doubt->differing, sizeof doubt->differing);
    }
    return out;
}

/* --- comparing again ---------------------------------------------------------------------------------------------- */

struct connections {
    size_t members, voters, differing;
    uint64_t newest_ms;
};

static struct connections connections_of(const struct core *core)
{
    const struct repair_doubt *doubt = &core->repair.doubt;
    struct connections out = {0};
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        uint64_t since_ms = members[i].id == core->config.member_id ? 0 : members_active_since(core, members[i].id);
        if (since_ms != 0) {
            out.members++;
            out.voters += !members[i].learner;
            out.differing += position(doubt, members[i].id) < doubt->differing_count;
            out.newest_ms = since_ms > out.newest_ms ? since_ms : out.newest_ms;
        }
    }
    return out;
}

/* A comparison reads every member's whole backend, so the intervals double. A member that reconnects may have been
 * repaired, or may be the one that was missing, so it resets them. */
static void follow_up(struct core *core)
{
    struct repair_doubt *doubt = &core->repair.doubt;
    const struct connections connected = connections_of(core);
    const bool unconfirmed = kv_provenance(core->kv) != KV_INDEPENDENT && connected.members >= 2;
    if (connected.newest_ms > doubt->follow_up_ms) {
        doubt->follow_ups = 0;
    }
    const uint64_t due_ms = doubt->compared_ms + ((uint64_t)core->config.election_ms << doubt->follow_ups);
    if ((connected.differing == 0 && !unconfirmed) || (doubt->compared_ms != 0 && core->now_ms < due_ms)) {
        return;
    }
    doubt->follow_up_ms = core->now_ms;
    doubt->follow_ups += doubt->follow_ups < MAX_FOLLOW_UP_SHIFT;
    repair_hash_compare(core, connected.differing > 0 ? "an earlier comparison found a difference"
                              : kv_provenance(core->kv) == KV_COPIED
                                  ? "the database came from another member"
                                  : "the database came from etcd or an older release");
}

void repair_doubt_slice(struct core *core)
{
    struct repair_doubt *doubt = &core->repair.doubt;
    const struct repair_hash *hash = &core->repair.hash;
    if (doubt->installs != core->stats.snapshots_installed_total) { /* a snapshot has replaced the backend */
        *doubt = (struct repair_doubt){.installs = core->stats.snapshots_installed_total, .leader_ms = core->now_ms};
    }
    if (core->leader != RAFT_NONE) {
        doubt->leader_ms = core->now_ms;
    }
    for (size_t i = doubt->differing_count; i-- > 0;) {
        if (kv_member(core->kv, doubt->differing[i]) == NULL) {
            forget(doubt, i);
        }
    }
    const bool open = doubt->differing_count > 0 || kv_provenance(core->kv) != KV_INDEPENDENT;
    if (open && repair_enabled(core) && !hash->running &&
        (hash->held || (hash->wanted == NULL && core->publish.ready))) {
        follow_up(core);
    }
}

/* --- serving as a source for repairs ------------------------------------------------------------------------------ */

/* A difference from a member that is down does not count, so that an operator can choose the source by stopping the
 * wrong member. */
bool repair_doubt_unexplained(const struct core *core)
{
    return !core->repair.doubt.backed && connections_of(core).differing > 0 && !CANARY(REPAIR_COPIES_ANY_PEER);
}

/* A member that cannot compare hashes still sends its snapshot. The requester may be needed for a quorum, and its copy
 * is no evidence against any member until it is confirmed. */
const char *repair_doubt_obstacle(struct core *core)
{
    const struct repair_doubt *doubt = &core->repair.doubt;
    const struct connections connected = connections_of(core);
    const uint64_t election_ms = core->config.election_ms;
    if (!repair_enabled(core) || CANARY(REPAIR_COPIES_ANY_PEER)) {
        return NULL;
    }
    if (connected.voters == 0 || core->now_ms - doubt->leader_ms > LEADERLESS_TIMEOUTS * election_ms ||
        (doubt->compared_ms != 0 && core->now_ms - doubt->compared_ms <= RECENT_MS + election_ms)) {
        return NULL;
    }
    repair_hash_hurry(core, "another member asks for a copy of the database");
    return "it is comparing its data with the other members' first";
}
