/* Takes groups out of the live fan-out. watch_catchup.c brings them back. */
#include "base/canary.h"
#include "kv/watch/watch_impl.h"

void watch_group_move(struct watch_group *g, struct watch_index *x)
{
    const struct watch_target *old = g->target;
    struct watch_target *target = watch_index_target(x, old->key, old->end, old->unbounded);
    watch_group_leave_index(g);
    watch_group_place(g, x, target);
}

void watch_group_lag(struct watch_group *g, int64_t rev)
{
    if (g->state == WATCH_LIVE) {
        watch_group_move(g, &g->stream->hub->lag);
        g->state = WATCH_LAGGING;
        watch_group_count(g, true, g->count);
    }
    watch_group_unlink(g);
    list_remove(&g->lag);
    g->sweep = 0;
    g->next_rev = CANARY(WATCH_REPEATS) ? rev - 1 : rev;
}

void watch_park(struct watch_group *g, int64_t rev)
{
    watch_group_lag(g, rev);
    list_push_back(&g->stream->parked, &g->lag);
}

void watch_unpark(struct watch_stream *s)
{
    list_splice(&s->hub->waiting, &s->parked);
}
