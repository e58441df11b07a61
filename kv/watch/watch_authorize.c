/* Cancels watchers whose user has lost read permission on the watched keys. */
#include "kv/watch/watch_impl.h"

static bool may_go_on(const struct watcher *w, watch_may *may, void *arg)
{
    const struct watch_target *target = w->group->target;
    return may(arg, target->key, target->unbounded ? bytes_of("", 1) : target->end);
}

/* Each checked watcher moves to the end of the list, so that the next slice starts with the unchecked ones. */
bool watch_authorize(struct watch_stream *s, size_t *left, watch_may *may, void *arg, const char *reason, size_t budget)
{
    *left = *left < s->watcher_count ? *left : s->watcher_count;
    for (; *left > 0 && budget > 0; --*left, budget--) {
        struct watcher *w = list_first(&s->watchers, struct watcher, in_stream);
        list_remove(&w->in_stream);
        list_push_back(&s->watchers, &w->in_stream);
        if (!may_go_on(w, may, arg)) {
            int64_t id = w->id;
            watcher_remove(w);
            watch_answer(s, (struct watch_control){
                                .watch_id = id, .header_rev = watch_now(s->hub), .canceled = true, .reason = reason});
        }
    }
    return *left == 0;
}
