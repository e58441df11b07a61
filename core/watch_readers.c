/* Tells the watch hub when a client may be waiting for watch progress (kv/watch/watch_prompt.c).
 *
 * kube-apiserver waits after a linearizable read of its resource's prefix. Any member may serve that read, while
 * another holds the watch. Every member learns the key's slot from a heartbeat (raft_read_hint). */
#include "core/core_impl.h"

void watch_readers_message(struct core *core, const struct raft_message *message)
{
    if (message->type != RAFT_MSG_HEARTBEAT || message->context_len == 0) {
        return;
    }
    /* The reader sees what is committed by the time of its response, which can be any entry that exists now. */
    uint64_t slots = message->reject_hint, index = message->index;
    if (index == 0) { /* the leader runs etcd or an older kedge */
        slots = WATCH_ALL_SLOTS;
        index = raft_status(core->raft).last_index;
    }
    core->readers.waiting |= slots;
    for (; slots != 0; slots &= slots - 1) {
        core->readers.index[__builtin_ctzll(slots)] = index;
    }
}

/* kube-apiserver asks for the revision by reading a key that does not exist. A member that was delayed can respond with
 * a newer revision than the heartbeat announced, and must then announce that one too. */
void core_key_read(struct core *core, struct bytes key, bool found)
{
    unsigned slot = watch_slot(key);
    uint64_t announced = core->readers.index[slot]; /* 0 in a cluster of one, which sends no heartbeats */
    core->readers.waiting |= UINT64_C(1) << slot;
    if (!found && announced != 0 && core->applied > announced && !core->stopping) {
        read_announce(core, key);
    }
}

void watch_readers_slice(struct core *core)
{
    watch_progress_wanted(core->hub, core->readers.waiting);
    for (uint64_t slots = core->readers.waiting; slots != 0; slots &= slots - 1) {
        int slot = __builtin_ctzll(slots);
        if (core->applied >= core->readers.index[slot]) {
            core->readers.waiting &= ~(UINT64_C(1) << slot);
        }
    }
}
