/* Tells the watch hub when a client may be waiting for watch progress (kv/watch/watch_prompt.c).
 *
 * kube-apiserver waits after a linearizable read, which any member may have served. Every member learns of such a read:
 * the leader gets the request, and the followers get the heartbeat that confirms it. */
#include "core/core_impl.h"

void watch_readers_note(struct core *core)
{
    /* The reader sees what is committed by the time of its response, which can be any entry that exists now. */
    core->readers.index = raft_status(core->raft).last_index;
    core->readers.waiting = true;
}

void watch_readers_step(struct core *core, const struct raft_message *message)
{
    if (message->type == RAFT_MSG_READ_INDEX || (message->type == RAFT_MSG_HEARTBEAT && message->context_len > 0)) {
        watch_readers_note(core);
    }
}

void watch_readers_slice(struct core *core)
{
    if (core->readers.waiting) {
        watch_progress_wanted(core->hub);
        core->readers.waiting = core->applied < core->readers.index;
    }
}
