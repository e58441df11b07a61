/* Takes groups out of the live fan-out, and queues their streams for a sweep. watch_catchup.c brings them back. */
#include "base/canary.h"
#include "kv/watch/watch_impl.h"

void watch_group_move(struct watch_group *g, struct watch_index *x)
{
    const struct watch_target *old = g->target;
    struct watch_target *target = watch_index_target(x, old->key, old->end, old->unbounded);
    watch_group_leave_index(g);
    watch_group_place(g, x, target);
}

int64_t watch_group_position(const struct watch_group *g, int64_t reached)
{
    return !list_empty(&g->in_target) && reached > g->next_rev ? reached : g->next_rev;
}

static void dequeue(struct watch_lag *lag)
{
    if (lag->queue != NULL) {
        heap_remove(lag->queue, &lag->in_queue);
        lag->queue = NULL;
    }
}

static bool is_entering(const struct watch_stream *s)
{
    const struct list *entering = &s->hub->sweep.entering;
    return !list_empty(entering) && list_first(entering, struct watch_group, lag)->stream == s;
}

void watch_schedule(struct watch_stream *s)
{
    const struct watch_sweep *sweep = &s->hub->sweep;
    struct watch_lag *lag = &s->lag;
    if (watch_in_sweep(s) && (!list_empty(&lag->linked) || is_entering(s))) {
        return;
    }
    list_remove(&lag->in_sweep);
    if (list_empty(&lag->linked) && list_empty(&lag->unlinked)) {
        lag->from = INT64_MAX;
        lag->parked = false;
        dequeue(lag);
    } else if (lag->parked) {
        dequeue(lag);
    } else if (lag->queue == NULL || lag->in_queue.key != (uint64_t)lag->from) {
        bool ahead = sweep->active && lag->from > sweep->at.main;
        dequeue(lag);
        lag->queue = &s->hub->waiting[(sweep->number + !ahead) % 2];
        heap_insert(lag->queue, &lag->in_queue, (uint64_t)lag->from);
    }
}

void watch_enter_sweep(struct watch_stream *s)
{
    struct watch_sweep *sweep = &s->hub->sweep;
    dequeue(&s->lag);
    list_push_back(&sweep->streams, &s->lag.in_sweep);
    if (s->lag.reached != sweep->at.main) { /* each linked group has to remember how far it got */
        list_splice(&sweep->entering, &s->lag.linked);
    }
    list_splice(&sweep->entering, &s->lag.unlinked);
    s->lag.from = INT64_MAX;
    s->lag.accepted = 0;
}

static void schedule_from(struct watch_stream *s, int64_t rev)
{
    s->lag.from = rev < s->lag.from ? rev : s->lag.from;
    watch_schedule(s);
}

void watch_leave_sweep(struct watch_stream *s, int64_t reached)
{
    list_remove(&s->lag.in_sweep);
    s->lag.reached = reached;
    schedule_from(s, reached);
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
    list_push_back(&g->stream->lag.unlinked, &g->lag);
    g->next_rev = rev;
    schedule_from(g->stream, rev);
}

void watch_park(struct watch_group *g, int64_t rev)
{
    g->stream->lag.parked = true;
    watch_group_lag(g, CANARY(WATCH_REPEATS) ? rev - 1 : rev);
}

void watch_unpark(struct watch_stream *s)
{
    if (s->lag.parked) {
        s->lag.parked = false;
        watch_schedule(s);
    }
}
