/* Invariants of the WAL that hold after each sync. */
#include "base/check.h"
#include "raft/wal/wal_impl.h"

/* Marks are ordered both by index and by file position. */
static void check_marks(const struct wal_catalog *c)
{
    CHECK(c->first <= c->last + 1 && (c->mark_count > 0 || c->last < c->first), "entries %lu to %lu have no mark",
          (unsigned long)c->first, (unsigned long)c->last);
    if (c->mark_count < 2) {
        return;
    }
    const struct wal_mark *last = &c->marks[c->mark_count - 1], *before = last - 1;
    CHECK(c->marks[0].index >= c->first && last->index <= c->last && before->index < last->index);
    CHECK(before->segment.sequence < last->segment.sequence ||
          (before->segment.sequence == last->segment.sequence && before->offset < last->offset));
}

void wal_check(const struct wal *w)
{
    const struct wal_segment *tail = &w->segments[w->segment_count - 1];
    CHECK(w->waiting_bytes == 0 && w->part_count == 0 && !w->state_waits, "something was left out of a sync");
    CHECK(w->offset % 8 == 0, "the WAL position %lu is inside a frame", (unsigned long)w->offset);
    /* Old segments may have gaps: their removal is not synced, so a power loss can bring any of them back. */
    CHECK(w->segment_count == 1 || tail[-1].name.sequence < tail->name.sequence, "segments are out of order");
    CHECK(w->catalog.last <= w->last_index);
    check_marks(&w->catalog);
}
