/* Backpressure for abandoned proposals (law 5). A write that is canceled or times out stops counting against the
 * admission limit, but its entry stays in the Raft log. Clients that time out and retry could therefore grow the log
 * faster than the disks take it. So new writes wait outside the log while too much abandoned data is not applied yet.
 * A write that is abandoned while it waits costs nothing more.
 *
 * A follower does not know the index of its proposals. So abandoned data counts until this member has applied the log
 * as far as it reached at that time. */
#include "core/core_impl.h"

#include "base/budget.h"

#define MAX_ABANDONED_BYTES ((size_t)4 << 20)

void abandoned_add(struct core *core, const struct core_request *request)
{
    struct abandoned *a = &core->proposals.abandoned;
    if (request->state == REQUEST_PROPOSED) {
        a->newer.bytes += shared_bytes(request->data).len;
        a->newer.index = raft_status(core->raft).last_index;
    }
}

void abandoned_forget_applied(struct core *core)
{
    struct abandoned *a = &core->proposals.abandoned;
    if (a->older.bytes + a->newer.bytes == 0) {
        return;
    }
    /* A new leader or a snapshot may have truncated the log, which can take long to reach its old length again. */
    uint64_t last_index = raft_status(core->raft).last_index;
    a->older.index = earlier(a->older.index, last_index);
    a->newer.index = earlier(a->newer.index, last_index);
    while (a->older.bytes + a->newer.bytes > 0 && core->applied >= a->older.index) {
        a->older = a->newer;
        a->newer = (struct abandoned_run){0};
    }
}

bool abandoned_holds(const struct core *core)
{
    const struct abandoned *a = &core->proposals.abandoned;
    return a->older.bytes + a->newer.bytes >= MAX_ABANDONED_BYTES;
}
