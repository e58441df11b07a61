/* Drops applied Raft entries from memory after 15 to 30 seconds, so that a member shrinks after a burst of writes. A
 * follower that still needs them receives them from the WAL. */
#include "core/core_impl.h"

#define FORGET_MS 15000 /* entries are evicted after one to two of these intervals */
#define WORTH_BYTES ((size_t)4 << 20)

/* Asks the host to trim the heap after a large eviction. Under a steady load it does not, as the memory is reused. */
static void trim_heap(struct core *core)
{
    size_t left = raft_status(core->raft).log_bytes, before = core->eviction.bytes;
    if (core->env->heap_freed != NULL && before > left && before - left >= WORTH_BYTES && left < before / 4) {
        core->env->heap_freed(core->env);
    }
}

bool log_evict_slice(struct core *core)
{
    struct eviction_state *f = &core->eviction;
    if (f->running) {
        f->running = raft_evict_entries(core->raft, f->index, core_budget(core));
        if (!f->running) {
            trim_heap(core);
        }
    } else if (f->index < core->applied && core->now_ms >= f->due_ms) {
        f->index = f->recent;
        f->recent = core->applied;
        f->due_ms = core->now_ms + FORGET_MS;
        f->bytes = raft_status(core->raft).log_bytes;
        f->running = true;
    }
    return f->running;
}

uint64_t log_evict_deadline(const struct core *core)
{
    return core->eviction.index < core->applied ? core->eviction.due_ms : UINT64_MAX;
}
