/* Puts groups into an index of watched ranges, and takes them out. */
#include "kv/watch/watch_impl.h"

void watch_group_place(struct watch_group *g, struct watch_index *index, struct watch_target *target)
{
    g->index = index;
    g->target = target;
    target->pins++;
}

void watch_group_link(struct watch_group *g)
{
    list_push_back(&g->target->groups, &g->in_target);
}

void watch_group_unlink(struct watch_group *g)
{
    struct watch_fan *fan = &g->stream->hub->fan;
    if (fan->group == &g->in_target) {
        fan->group = g->in_target.next;
    }
    list_remove(&g->in_target);
}

void watch_group_leave_index(struct watch_group *g)
{
    watch_group_unlink(g);
    g->target->pins--;
    watch_index_release(g->index, g->target);
    g->target = NULL;
}

void watch_group_count(const struct watch_group *g, bool lagging, size_t count)
{
    size_t change = lagging ? count : 0 - count;
    g->stream->lagging_count += change;
    g->stream->hub->slow_watchers += change;
}
