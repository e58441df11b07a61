/* Lists the changes of a range of keys that have not been compacted yet. */
#include "kv/index/index.h"
#include "kv/kv_impl.h"

void kv_changes_begin(struct kv_changes *changes, struct bytes key, struct bytes end)
{
    *changes = (struct kv_changes){.single = end.len == 0};
    buffer_append(&changes->at, key.data, key.len);
    if (end.len > 0) {
        buffer_append(&changes->end, end.data, end.len);
    }
}

void kv_changes_end(struct kv_changes *changes)
{
    buffer_free(&changes->at);
    buffer_free(&changes->end);
}

/* Reports one key's changes, newest first. False if the budget ran out before the oldest. */
static bool give_key(const struct kv *kv, const struct index_key *key, struct kv_changes *changes, size_t *budget)
{
    const struct index_change *change;
    int64_t before = changes->below == 0 ? INT64_MAX : changes->below;
    while ((change = index_change_before(key, before)) != NULL && *budget > 0) {
        --*budget;
        changes->each(changes->arg, &(struct kv_change){.key = index_key_bytes(key),
                                                        .revision = change->main,
                                                        .created = change->created,
                                                        .version = change->version,
                                                        .bytes = change->len});
        before = change->main;
        if (change->main <= kv->compact_revision) {
            change = NULL; /* this is the key's state at the compaction; older changes are gone */
            break;
        }
    }
    changes->below = change == NULL ? 0 : before;
    return change == NULL;
}

bool kv_changes_step(struct kv *kv, struct kv_changes *changes, size_t budget)
{
    const struct index_range range = {buffer_bytes(&changes->at), buffer_bytes(&changes->end)};
    struct index_walk walk;
    const struct index_key *key;
    if (changes->single) {
        key = index_find(kv->index, range.key);
        return key == NULL || give_key(kv, key, changes, &budget);
    }
    index_walk_range(&walk, kv->index, &range);
    while ((key = index_walk_next(&walk)) != NULL && budget > 0 && give_key(kv, key, changes, &budget)) {
        budget -= budget > 0;
    }
    index_walk_end(&walk);
    if (key != NULL) {
        struct bytes bytes = index_key_bytes(key);
        changes->at.len = 0;
        buffer_append(&changes->at, bytes.data, bytes.len);
    }
    return key == NULL;
}
