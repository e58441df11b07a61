/* Holds proposals that other members forward during a leadership transfer or while there is no leader. Raft would
 * drop them and their clients would time out; etcd blocks the receiver instead. Here they go to the next leader,
 * within the time that their own member allows. */
#include "core/core_impl.h"

#include "base/check.h"
#include "raft/message.h"

/* The size of etcd's queue (peer.md "Sizes and timing"). Each message holds one member's proposals of one turn. */
#define MAX_HELD 4096
#define MAX_HELD_BYTES ((size_t)64 << 20)

struct held {
    struct list node;
    uint64_t expires_ms;
    size_t bytes;
    struct raft_message message;
    struct raft_message_owner owner;
};

void forwarded_init(struct core *core)
{
    list_init(&core->forwarded.held);
}

static bool can_be_taken(const struct core *core)
{
    struct raft_status status = raft_status(core->raft);
    return status.leader != RAFT_NONE && !status.leader_gone && status.transferee == RAFT_NONE;
}

static void drop(struct core *core, struct held *held)
{
    core->forwarded.count--;
    core->forwarded.bytes -= held->bytes;
    list_remove(&held->node);
    raft_message_owner_free(&held->owner);
    free(held);
}

bool forwarded_hold(struct core *core, const struct raft_message *message)
{
    size_t bytes = raft_message_size(message);
    if (message->type != RAFT_MSG_PROPOSE || core->stopping || can_be_taken(core)) {
        return false;
    }
    if (core->forwarded.count >= MAX_HELD || core->forwarded.bytes + bytes > MAX_HELD_BYTES) {
        return true; /* dropped; Raft tolerates lost messages */
    }
    struct held *held = mem_zalloc(sizeof *held);
    raft_message_copy(&held->message, &held->owner, message);
    held->bytes = bytes;
    held->expires_ms = core->now_ms + core->config.request_timeout_ms;
    list_push_back(&core->forwarded.held, &held->node);
    core->forwarded.count++;
    core->forwarded.bytes += bytes;
    return true;
}

/* Proposes the entries as this member's own. The new leader may be their sender, and Raft would not forward the message
 * back to it. */
static void propose(struct core *core, const struct held *held)
{
    for (size_t i = 0; i < held->message.entry_count && core->now_ms < held->expires_ms; i++) {
        const struct raft_entry *entry = &held->message.entries[i];
        struct raft_position at;
        (void)raft_propose(core->raft, entry->type, entry->data, &at);
    }
}

void forwarded_release(struct core *core)
{
    if (list_empty(&core->forwarded.held) || !can_be_taken(core)) {
        return;
    }
    while (!list_empty(&core->forwarded.held)) {
        struct held *held = list_first(&core->forwarded.held, struct held, node);
        propose(core, held);
        drop(core, held);
    }
}

void forwarded_drop_all(struct core *core)
{
    while (!list_empty(&core->forwarded.held)) {
        drop(core, list_first(&core->forwarded.held, struct held, node));
    }
}

/* --- MsgTimeoutNow during a leadership transfer ------------------------------------------------------------------- */

/* Raft ignores MsgTimeoutNow while a committed membership change is not applied (raft.md), so this holds it until then.
 * That happens when a leader removes itself: the message directly follows the change. */
bool forwarded_hold_stand(struct core *core, const struct raft_message *message)
{
    if (message->type != RAFT_MSG_TIMEOUT_NOW || core->applied >= raft_status(core->raft).commit) {
        return false;
    }
    core->forwarded.stand = *message;
    core->forwarded.stand_waits = true;
    return true;
}

/* Raft ignores the message if its term is over. */
void forwarded_stand(struct core *core)
{
    if (core->forwarded.stand_waits && core->applied >= raft_status(core->raft).commit) {
        core->forwarded.stand_waits = false;
        raft_step(core->raft, &core->forwarded.stand);
    }
}
