/* Asks the host to trim the heap 15 to 30 seconds after a burst of writes, so that the member shrinks again. Under a
 * steady load it does not, because the memory is reused. */
#include "core/core_impl.h"

#define INTERVAL_MS 15000
#define BURST_BYTES ((uint64_t)4 << 20) /* of entries in one interval */

void heap_trim_slice(struct core *core)
{
    struct heap_trim *t = &core->heap_trim;
    if (core->now_ms < heap_trim_deadline(core)) {
        return;
    }
    uint64_t total = raft_status(core->raft).log_freed_bytes, recent = total - t->total_bytes;
    if (t->busiest_bytes >= BURST_BYTES && recent < t->busiest_bytes / 4) {
        core->env->heap_freed(core->env);
        t->busiest_bytes = 0;
    }
    if (recent > t->busiest_bytes) {
        t->busiest_bytes = recent;
    }
    t->total_bytes = total;
    t->applied = core->applied;
    t->due_ms = core->now_ms + INTERVAL_MS;
}

uint64_t heap_trim_deadline(const struct core *core)
{
    const struct heap_trim *t = &core->heap_trim;
    bool idle = t->applied == core->applied && t->busiest_bytes < BURST_BYTES;
    return idle || core->env->heap_freed == NULL ? UINT64_MAX : t->due_ms;
}
