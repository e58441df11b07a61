/* Records when each other member was last heard, so that a member that is alive is never replaced. */
#include "core/core_impl.h"

void repair_peers_init(struct core *core)
{
    core->repair.peers.unknown_ms = core->now_ms;
}

static struct repair_peer *free_slot(struct repair_peers *peers)
{
    if (peers->count < REPAIR_PEERS) {
        return &peers->items[peers->count++];
    }
    struct repair_peer *oldest = &peers->items[0];
    for (size_t i = 1; i < peers->count; i++) {
        oldest = peers->items[i].heard_ms < oldest->heard_ms ? &peers->items[i] : oldest;
    }
    peers->unknown_ms = oldest->heard_ms;
    return oldest;
}

static size_t position(const struct repair_peers *peers, uint64_t id)
{
    size_t i = 0;
    while (i < peers->count && peers->items[i].id != id) {
        i++;
    }
    return i;
}

struct repair_peer *repair_peer_heard(struct core *core, uint64_t id)
{
    struct repair_peers *peers = &core->repair.peers;
    size_t at = position(peers, id);
    struct repair_peer *peer = &peers->items[at];
    if (at == peers->count) {
        peer = free_slot(peers);
        *peer = (struct repair_peer){.id = id};
    }
    peer->heard_ms = core->now_ms;
    return peer;
}

static bool is_connected(const struct core *core, uint64_t id)
{
    return members_active_since(core, id) != 0;
}

/* Followers send each other no Raft messages, so a connection counts too. Heartbeats cause the turns for this. */
void repair_peers_slice(struct core *core)
{
    if (core->now_ms < core->repair.peers.sample_ms || core->stopping) {
        return;
    }
    core->repair.peers.sample_ms = core->now_ms + core->config.election_ms;
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        if (members[i].id != core->config.member_id && is_connected(core, members[i].id)) {
            repair_peer_heard(core, members[i].id);
        }
    }
}

bool core_heard_recently(const struct core *core, uint64_t id)
{
    const struct repair_peers *peers = &core->repair.peers;
    size_t at = position(peers, id);
    uint64_t heard_ms = at < peers->count ? peers->items[at].heard_ms : peers->unknown_ms;
    return id == core->config.member_id || is_connected(core, id) ||
           core->now_ms - heard_ms < (uint64_t)CORE_REPLACE_SILENCE * core->config.election_ms;
}
