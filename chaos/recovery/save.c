/* `kedgectl snapshot save s3://…/latest.db`, which often fails here. Afterwards the name must hold the previous snapshot or
 * the new one. */
#include "chaos/recovery/world_impl.h"

#include "cmd/kedgectl/snapshot/save_bucket.h"

/* The steps of the command. `valid`: the verdict of its verification. */
static bool save(struct bytes snapshot, bool valid)
{
    struct arena arena = {0};
    struct save_bucket bucket;
    struct snapshot_source *source;
    bool saved = save_bucket_open(&bucket, &arena, bucket_url(&arena, SAVED_KEY)) == NULL &&
                 save_bucket_write(&bucket, snapshot) == NULL && save_bucket_read(&bucket, &source) == NULL;
    if (saved) {
        save_bucket_read_end(&bucket, source);
    }
    saved = saved && valid && save_bucket_commit(&bucket) == NULL;
    save_bucket_discard(&bucket);
    arena_free(&arena);
    return saved;
}

static bool holds(struct world *w, const struct buffer *content)
{
    const struct object *object = bucket_find(w, SAVED_KEY);
    return object != NULL && bytes_equal(buffer_bytes(&object->data), buffer_bytes(content));
}

void save_snapshot(struct node *n)
{
    struct world *w = n->world;
    struct buffer snapshot = {0}, previous = {0};
    const struct object *object = bucket_find(w, SAVED_KEY);
    unsigned failure_percent = w->bucket.failure_percent;
    if (!core_ready(n->machine.core)) {
        return;
    }
    if (object != NULL) {
        buffer_append(&previous, object->data.data, object->data.len);
    }
    memory_snapshot_of(n->machine.volume.backend, &snapshot);
    w->bucket.saver = n->incarnation;
    w->bucket.denies_temporary = world_one_in(w, 3);
    w->bucket.failure_percent = world_one_in(w, 2) ? 15 : 0;
    bool valid = !world_one_in(w, 4), saved = save(buffer_bytes(&snapshot), valid);
    /* Without a temporary copy the command warns that it replaces the object before the verification. */
    bool may_replace = valid || w->bucket.denies_temporary;
    world_count(w, saved ? RECOVERY_SAVES : RECOVERY_FAILED_SAVES);
    if (saved && !holds(w, &snapshot)) {
        world_fail(w, "a save succeeded, but %s is not its snapshot", SAVED_KEY);
    } else if (!saved && previous.len > 0 && !holds(w, &previous) && !(may_replace && holds(w, &snapshot))) {
        world_fail(w, "a failed save destroyed the previous %s", SAVED_KEY);
    }
    w->bucket.failure_percent = failure_percent;
    buffer_free(&snapshot);
    buffer_free(&previous);
}
