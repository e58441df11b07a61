/* Works out what the responses of one hash comparison prove. A majority alone proves nothing: it may belong to another
 * history, or consist of copies of one wrong database. */
#include "core/core_impl.h"

#include "base/canary.h"
#include "core/quorum.h"
#include "kv/cluster/provenance.h"

static bool is_voter(const struct core *core, uint64_t id)
{
    const struct kv_member *member = kv_member(core->kv, id);
    return member != NULL && !member->learner;
}

static size_t quorum(const struct core *core)
{
    return quorum_size(kv_voter_count(core->kv));
}

static bool same_range(const struct kv_hash_result *a, const struct kv_hash_result *b)
{
    return a->hash_revision == b->hash_revision && a->compact_revision == b->compact_revision;
}

static bool same_hash(const struct peer_hash *a, const struct peer_hash *b)
{
    return a->answered && b->answered && same_range(&a->result, &b->result) && a->result.hash == b->result.hash;
}

/* --- one peer ----------------------------------------------------------------------------------------------------- */

/* This member's summary at the peer's index, or NULL. Membership and auth changes are rare, and cannot be undone
 * without a trace, so those two fields are also known between two summaries that match. */
static const struct backend_summary *summary_at(const struct repair_own *own, uint64_t index)
{
    if (index == 0) {
        return NULL;
    }
    if (index == own->after.applied) {
        return &own->after;
    }
    bool between = own->before.applied != 0 && own->before.applied < index && index < own->after.applied;
    bool steady = own->before.members == own->after.members && own->before.auth == own->after.auth &&
                  own->removed_before == own->removed_after;
    return index == own->before.applied || (between && steady) ? &own->before : NULL;
}

static enum repair_relation summary_relation(const struct repair_own *own, const struct backend_summary *peer)
{
    if (peer->members == 0) {
        return REPAIR_SAME; /* etcd or an older release: only the keys can be compared */
    }
    const struct backend_summary *known = summary_at(own, peer->applied);
    if (known == NULL) {
        return peer->members == own->after.members && peer->auth == own->after.auth ? REPAIR_SAME : REPAIR_INCOMPARABLE;
    }
    return peer->members != known->members                                    ? REPAIR_OTHER_MEMBERS
           : peer->auth != known->auth                                        ? REPAIR_OTHER_AUTH
           : peer->applied == known->applied && peer->leases != known->leases ? REPAIR_OTHER_LEASES
                                                                              : REPAIR_SAME;
}

enum repair_relation repair_relation(const struct core *core, const struct peer_hash *peer)
{
    const struct repair_hash *state = &core->repair.hash;
    const struct kv_hash_result *own = &state->own.hash;
    if (!peer->answered) {
        return REPAIR_INCOMPARABLE;
    }
    if (peer->result.current_revision > kv_revision(core->kv)) {
        return REPAIR_OTHER_KEYS; /* this member has applied the same entries, but has a lower revision */
    }
    if (!same_range(own, &peer->result)) {
        return REPAIR_INCOMPARABLE;
    }
    if (own->hash == peer->result.hash) {
        return state->unconfirmed ? summary_relation(&state->own, &peer->summary) : REPAIR_SAME;
    }
    /* If no key is live, a compaction at this very revision changes the hash (kv_hash_result.bare). */
    bool ambiguous =
        own->bare && kv_compact_revision(core->kv) >= own->hash_revision && own->compact_revision < own->hash_revision;
    return ambiguous ? REPAIR_INCOMPARABLE : REPAIR_OTHER_KEYS;
}

const char *repair_relation_name(enum repair_relation relation)
{
    return relation == REPAIR_OTHER_MEMBERS  ? "membership"
           : relation == REPAIR_OTHER_AUTH   ? "auth state"
           : relation == REPAIR_OTHER_LEASES ? "leases"
                                             : "keys";
}

static bool is_witness(const struct core *core, const struct peer_hash *peer)
{
    return (peer->independent && peer->history != 0 && peer->history == core_history(core)) ||
           CANARY(REPAIR_COPIES_ANY_PEER);
}

/* --- all peers ---------------------------------------------------------------------------------------------------- */

/* Do two peers differ from this member in the same way? */
static bool differ_alike(const struct core *core, const struct peer_hash *a, const struct peer_hash *b)
{
    enum repair_relation relation = repair_relation(core, a);
    if (relation != repair_relation(core, b) || !same_hash(a, b)) {
        return false;
    }
    return relation == REPAIR_OTHER_KEYS ||
           (relation == REPAIR_OTHER_MEMBERS && a->summary.members == b->summary.members) ||
           (relation == REPAIR_OTHER_AUTH && a->summary.auth == b->summary.auth) ||
           (relation == REPAIR_OTHER_LEASES && a->summary.leases == b->summary.leases);
}

static void find_majority(const struct core *core, struct repair_evidence *evidence)
{
    const struct peer_hashes *peers = &core->repair.hash.peers;
    for (size_t i = 0; i < peers->count && evidence->majority == NULL; i++) {
        size_t voters = 0, witnesses = 0;
        for (size_t k = 0; k < peers->count; k++) {
            const struct peer_hash *peer = &peers->peers[k];
            bool counts = is_voter(core, peer->call.to) && differ_alike(core, &peers->peers[i], peer);
            voters += counts;
            witnesses += counts && is_witness(core, peer);
        }
        if (voters >= quorum(core)) {
            evidence->majority = &peers->peers[i];
            evidence->majority_count = voters;
            evidence->refuted =
                witnesses >= quorum(core) && (kv_provenance(core->kv) != KV_ADOPTED || CANARY(REPAIR_COPIES_ANY_PEER));
        }
    }
}

struct repair_evidence repair_evidence(const struct core *core)
{
    const struct peer_hashes *peers = &core->repair.hash.peers;
    const bool votes = is_voter(core, core->config.member_id);
    struct repair_evidence evidence = {0};
    size_t compared_voters = votes, witnesses = 0, voting_witnesses = votes && peer_hashes_independent(core);
    for (size_t i = 0; i < peers->count; i++) {
        const struct peer_hash *peer = &peers->peers[i];
        enum repair_relation relation = repair_relation(core, peer);
        bool voter = is_voter(core, peer->call.to), same = relation == REPAIR_SAME;
        compared_voters += voter && relation != REPAIR_INCOMPARABLE;
        evidence.different += !same && relation != REPAIR_INCOMPARABLE;
        evidence.same += same;
        evidence.same_voters += same && voter;
        witnesses += same && is_witness(core, peer);
        voting_witnesses += same && voter && is_witness(core, peer);
    }
    evidence.complete = compared_voters == kv_voter_count(core->kv);
    evidence.agrees = evidence.same_voters + votes >= quorum(core);
    evidence.backed = voting_witnesses >= quorum(core);
    /* At most one of two independent members is the source of a copy. They must be a quorum too, or the copy would turn
     * two of five that are wrong alike into a majority. If all voters agree, no other version exists that the copy
     * could outvote; otherwise a cluster that grew from one member would never have evidence. */
    evidence.confirms = (witnesses >= 2 && witnesses >= quorum(core)) ||
                        (evidence.same >= 2 && evidence.complete && evidence.different == 0);
    find_majority(core, &evidence);
    return evidence;
}

/* If this member is ahead of its peers, it hashes the part that it has in common with a majority, or else with the peer
 * that is furthest ahead. */
int64_t repair_common_revision(const struct core *core)
{
    const struct repair_hash *state = &core->repair.hash;
    const struct peer_hash *first = state->peers.peers, *end = first + state->peers.count;
    int64_t revision = 0;
    for (const struct peer_hash *candidate = first; candidate < end; candidate++) {
        size_t voters = 0;
        for (const struct peer_hash *peer = first; peer < end; peer++) {
            voters += is_voter(core, peer->call.to) && same_hash(candidate, peer);
        }
        if (voters >= quorum(core)) {
            revision = candidate->result.hash_revision;
            break;
        }
        if (candidate->answered && candidate->result.hash_revision > revision) {
            revision = candidate->result.hash_revision;
        }
    }
    return revision > 0 && revision < kv_revision(core->kv) ? revision : state->revision;
}
