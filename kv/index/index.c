/* Key histories, and the ring of recent key creations and deletions. The newest change is stored in the key itself,
 * because most keys have only one and most reads want that one. Older changes are kept in chunks, so that a long
 * history is never copied as a whole. */
#include "kv/index/index.h"
#include "base/check.h"
#include "base/rings.h"
#include "kv/index/index_impl.h"

#include <stdlib.h>

struct index *index_new(void)
{
    struct index *index = mem_alloc(sizeof *index);
    index->tree = (struct tree){0};
    index->revisions = 0;
    index->past = index->due = NULL;
    index->compacting = false;
    index->range_tombstone = (struct index_range_delete){.main = INT64_MAX};
    index->transitions = 0;
    index->ring_floor = 0;
    return index;
}

static size_t history_size(uint32_t capacity)
{
    return sizeof(struct index_history) + capacity * sizeof(struct chunk *);
}

static size_t chunk_size(uint32_t capacity)
{
    return sizeof(struct chunk) + capacity * sizeof(struct index_change);
}

void index_chunk_free(struct tree *tree, struct chunk *chunk)
{
    slabs_free(&tree->slabs, chunk, chunk_size(chunk->capacity));
}

void index_history_free(struct tree *tree, struct index_key *key)
{
    struct index_history *history = key->history;
    for (uint32_t i = 0; history != NULL && i < history->count; i++) {
        index_chunk_free(tree, history->chunks[i]);
    }
    slabs_free(&tree->slabs, history, history == NULL ? 0 : history_size(history->capacity));
    key->history = NULL;
}

void index_key_free(struct tree *tree, struct index_key *key)
{
    index_history_free(tree, key);
    slabs_free(&tree->slabs, key, sizeof *key + key->len);
}

void index_free(struct index *index)
{
    if (index != NULL) {
        index->tree.slabs.ending = true;
        tree_each(&index->tree, index_key_free);
        tree_free(&index->tree);
        free(index);
    }
}

uint64_t index_keys(const struct index *index)
{
    return index->tree.keys;
}

uint64_t index_revisions(const struct index *index)
{
    return index->revisions;
}

/* --- changing ----------------------------------------------------------------------------------------------------- */

void index_past_add(struct index *index, struct index_key *key)
{
    key->history->next = index->past;
    index->past = key;
}

static void history_begin(struct index *index, struct index_key *key)
{
    struct index_history *history = slabs_alloc(&index->tree.slabs, history_size(1));
    history->bytes = 0;
    history->count = 0;
    history->capacity = 1;
    key->history = history;
    index_past_add(index, key);
}

/* Ensures capacity for one more chunk. */
static struct index_history *history_reserve(struct index *index, struct index_key *key)
{
    struct index_history *history = key->history;
    if (history->count == history->capacity) {
        size_t before = history_size(history->capacity);
        history->capacity *= 2;
        history = slabs_resize(&index->tree.slabs, history, before, history_size(history->capacity));
        key->history = history;
    }
    return history;
}

static struct chunk *last_chunk(const struct index_history *history)
{
    return history == NULL || history->count == 0 ? NULL : history->chunks[history->count - 1];
}

/* Appends to the key's older changes. */
static void history_push(struct index *index, struct index_key *key, const struct index_change *change)
{
    if (key->history == NULL) {
        history_begin(index, key);
    }
    struct index_history *history = key->history;
    struct chunk *chunk = last_chunk(history);
    if (chunk == NULL || chunk->count == CHUNK_CHANGES) {
        history = history_reserve(index, key);
        uint32_t capacity = chunk == NULL ? 2 : CHUNK_CHANGES;
        chunk = slabs_alloc(&index->tree.slabs, chunk_size(capacity));
        chunk->count = 0;
        chunk->capacity = capacity;
        history->chunks[history->count++] = chunk;
    } else if (chunk->count == chunk->capacity) {
        size_t before = chunk_size(chunk->capacity);
        chunk->capacity *= 2;
        chunk = slabs_resize(&index->tree.slabs, chunk, before, chunk_size(chunk->capacity));
        history->chunks[history->count - 1] = chunk;
    }
    chunk->changes[chunk->count++] = *change;
    history->bytes += index_change_bytes(change);
}

void index_key_change(struct index *index, struct index_key *key, const struct index_change *change)
{
    history_push(index, key, &key->newest);
    key->newest = *change;
}

/* A key's history is two pointers away, and with many keys it is rarely in the CPU cache. Those misses took a third of
 * apply's time, so the history is prefetched while the record is encoded. */
void index_expect_put(const struct index_key *key)
{
    if (key != NULL) {
        __builtin_prefetch(key->history);
    }
}

void index_expect_put_soon(const struct index_key *key)
{
    if (key != NULL) {
        __builtin_prefetch(last_chunk(key->history), 1);
    }
}

void index_next(const struct index_key *key, int64_t main, int64_t *created, int64_t *version)
{
    *created = main;
    *version = 1;
    /* Keep this a branch. gcc 14 compiles `live ? key->newest.version + 1 : 1` to a multiplication, which dereferences
     * `key` even if it is NULL. */
    if (key != NULL && index_change_live(&key->newest)) {
        *created = key->newest.created;
        *version += key->newest.version;
    }
}

static void ring_add(struct index *index, int64_t main, const struct index_key *key, bool created)
{
    if (main <= index->ring_floor) {
        return; /* the ring only holds revisions above ring_floor */
    }
    struct transition *slot = &index->ring[index->transitions % INDEX_RING];
    RING_WRAPS_IF("creations and deletions", index->transitions >= INDEX_RING);
    if (index->transitions >= INDEX_RING) {
        index->ring_floor = slot->main > index->ring_floor ? slot->main : index->ring_floor;
    }
    *slot = (struct transition){main, key, created};
    index->transitions++;
}

struct index_key *index_key_new(struct index *index, struct bytes bytes, const struct index_change *change)
{
    struct index_key *key = slabs_alloc(&index->tree.slabs, sizeof *key + bytes.len);
    key->history = NULL;
    key->newest = *change;
    key->len = (uint32_t)bytes.len;
    key->leased = key->lease_changed = false;
    memcpy(key->data, bytes.data, bytes.len);
    if (!index_change_live(change)) {
        history_begin(index, key);
    }
    return key;
}

struct index_key *index_put(struct index *index, struct index_key *key, struct bytes key_bytes,
                            const struct index_change *change)
{
    index->revisions++;
    if (key == NULL) {
        key = index_key_new(index, key_bytes, change);
        tree_insert(&index->tree, key);
        if (index_change_live(change)) {
            ring_add(index, change->main, key, true);
        }
        return key;
    }
    CHECK(change->main > key->newest.main || (change->main == key->newest.main && change->sub > key->newest.sub),
          "a key changes at revision %lld after %lld", (long long)change->main, (long long)key->newest.main);
    struct index_sum before = index_key_sum(key);
    index_key_change(index, key, change);
    struct index_sum after = index_key_sum(key);
    tree_adjust(&index->tree, key, (int64_t)(after.keys - before.keys), (int64_t)(after.bytes - before.bytes),
                (int64_t)index_change_bytes(change));
    if (before.keys != after.keys) {
        ring_add(index, change->main, key, after.keys == 1);
    }
    return key;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

struct index_key *index_find(const struct index *index, struct bytes key)
{
    return tree_find(&index->tree, key);
}

struct index_key *index_find_for_put(struct index *index, struct bytes key)
{
    return tree_find_path(&index->tree, key);
}

static const struct index_change *chunk_at(const struct chunk *chunk, int64_t main)
{
    uint32_t low = 0, high = chunk->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (chunk->changes[middle].main <= main) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low == 0 ? NULL : &chunk->changes[low - 1];
}

uint32_t index_chunks_until(const struct index_history *history, int64_t main)
{
    uint32_t low = 0, high = history == NULL ? 0 : history->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (history->chunks[middle]->changes[0].main <= main) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static const struct index_change *history_at(const struct index_history *history, int64_t main)
{
    uint32_t n = index_chunks_until(history, main);
    return n == 0 ? NULL : chunk_at(history->chunks[n - 1], main);
}

const struct index_change *index_change_at(const struct index_key *key, int64_t main)
{
    return key->newest.main <= main ? &key->newest : history_at(key->history, main);
}

const struct index_change *index_change_before(const struct index_key *key, int64_t main)
{
    return index_change_at(key, main - 1);
}

/* --- the range tombstone ------------------------------------------------------------------------------------------ */

void index_range_delete(struct index *index, const struct index_range *range, int64_t main)
{
    CHECK(index->range_tombstone.main == INT64_MAX && range->end.len > 0,
          "a range tombstone already exists, or the range is empty");
    index->range_tombstone = (struct index_range_delete){.range = *range, .main = main};
    index->ring_floor = main;
}

void index_range_delete_end(struct index *index)
{
    index->range_tombstone = (struct index_range_delete){.main = INT64_MAX};
}

bool index_range_deleted(const struct index *index, struct bytes key)
{
    return index->range_tombstone.main != INT64_MAX && index_range_has(&index->range_tombstone.range, key);
}

const struct index_change *index_at(const struct index *index, const struct index_key *key, int64_t main)
{
    const struct index_change *change = index_change_at(key, main);
    bool live = change != NULL && index_change_live(change);
    return live && !(main >= index->range_tombstone.main && index_range_deleted(index, index_key_bytes(key))) ? change
                                                                                                              : NULL;
}

/* The key's last change before `at`, whether a put or a tombstone. */
static const struct index_change *change_before_sub(const struct index_key *key, struct revision at)
{
    if (revision_compare((struct revision){key->newest.main, key->newest.sub}, at) < 0) {
        return &key->newest;
    }
    for (uint32_t n = index_chunks_until(key->history, at.main); n > 0; n--) {
        const struct chunk *chunk = key->history->chunks[n - 1];
        for (const struct index_change *end = chunk_at(chunk, at.main) + 1; end > chunk->changes; end--) {
            if (end[-1].main < at.main || end[-1].sub < at.sub) {
                return &end[-1];
            }
        }
    }
    return NULL;
}

const struct index_change *index_at_sub(const struct index *index, const struct index_key *key, struct revision at)
{
    const struct index_change *change = at.sub == 0 ? NULL : change_before_sub(key, at);
    if (change == NULL || change->main < at.main) {
        return index_at(index, key, at.main - 1);
    }
    return index_change_live(change) ? change : NULL;
}

bool index_range_has(const struct index_range *range, struct bytes key)
{
    if (range->end.len == 0) {
        return bytes_equal(range->key, key);
    }
    return bytes_compare(range->key, key) <= 0 && (index_end_is_open(range->end) || bytes_compare(key, range->end) < 0);
}

/* --- counting ----------------------------------------------------------------------------------------------------- */

static struct index_sum sum_less(struct index_sum a, struct index_sum b)
{
    return (struct index_sum){a.keys - b.keys, a.bytes - b.bytes};
}

/* The tree's sum over the keys that the range tombstone hides: those below `key`, or all if `key` is NULL. */
static struct index_sum deleted_before(const struct index *index, const struct bytes *key)
{
    const struct index_range *range = &index->range_tombstone.range;
    if (index->range_tombstone.main == INT64_MAX || (key != NULL && bytes_compare(*key, range->key) <= 0)) {
        return (struct index_sum){0};
    }
    struct index_sum end;
    if (key != NULL && (index_end_is_open(range->end) || bytes_compare(*key, range->end) < 0)) {
        end = tree_sum_before(&index->tree, *key);
    } else if (index_end_is_open(range->end)) {
        end = tree_sum_all(&index->tree);
    } else {
        end = tree_sum_before(&index->tree, range->end);
    }
    return sum_less(end, tree_sum_before(&index->tree, range->key));
}

static struct index_sum live_before(const struct index *index, struct bytes key)
{
    return sum_less(tree_sum_before(&index->tree, key), deleted_before(index, &key));
}

static struct index_sum live_first(const struct index *index, uint64_t keys)
{
    struct index_sum first = tree_sum_first(&index->tree, keys);
    if (index->range_tombstone.main == INT64_MAX ||
        keys <= tree_sum_before(&index->tree, index->range_tombstone.range.key).keys) {
        return first;
    }
    struct index_sum deleted = deleted_before(index, NULL);
    return sum_less(tree_sum_first(&index->tree, keys + deleted.keys), deleted);
}

/* Sums before the range's start and before its end. */
static void range_sums(const struct index *index, const struct index_range *range, struct index_sum *start,
                       struct index_sum *end)
{
    *start = live_before(index, range->key);
    if (index_end_is_open(range->end)) {
        *end = sum_less(tree_sum_all(&index->tree), deleted_before(index, NULL));
    } else if (bytes_compare(range->key, range->end) >= 0) {
        *end = *start;
    } else {
        *end = live_before(index, range->end);
    }
}

struct index_sum index_measure(const struct index *index, const struct index_range *range)
{
    struct index_sum start, end;
    if (range->end.len == 0) {
        const struct index_key *key = index_find(index, range->key);
        return key == NULL || index_range_deleted(index, range->key) ? (struct index_sum){0} : index_key_sum(key);
    }
    range_sums(index, range, &start, &end);
    return sum_less(end, start);
}

struct index_sum index_measure_first(const struct index *index, const struct index_range *range, uint64_t limit)
{
    struct index_sum start, end;
    if (range->end.len == 0) {
        return limit == 0 ? (struct index_sum){0} : index_measure(index, range);
    }
    range_sums(index, range, &start, &end);
    if (end.keys - start.keys > limit) {
        end = live_first(index, start.keys + limit);
    }
    return sum_less(end, start);
}

uint64_t index_stored_bytes(const struct index *index, const struct index_range *range)
{
    const struct tree *tree = &index->tree;
    uint64_t start = tree_stored_before(tree, range->key);
    uint64_t end = index_end_is_open(range->end) ? tree_stored_all(tree) : tree_stored_before(tree, range->end);
    return end > start ? end - start : 0;
}

/* The number of key creations and deletions after `main`. The ring must reach back that far. */
static uint64_t transitions_since(const struct index *index, int64_t main)
{
    uint64_t low = index->transitions < INDEX_RING ? 0 : index->transitions - INDEX_RING, high = index->transitions;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (index->ring[middle % INDEX_RING].main <= main) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return index->transitions - low;
}

enum index_counted index_count_at(const struct index *index, const struct index_range *range, int64_t main,
                                  struct index_count *count, size_t *budget)
{
    if (main < index->ring_floor) {
        return INDEX_COUNT_UNKNOWN;
    }
    if (!count->begun) {
        uint64_t live = index_measure(index, range).keys;
        if (transitions_since(index, main) > 4 * live + 256) {
            return INDEX_COUNT_UNKNOWN;
        }
        *count = (struct index_count){index->transitions, (int64_t)live, true};
    }
    /* Entries overwritten since the last slice were at or below ring_floor, so they do not matter. */
    while (count->next > 0 && index->transitions - count->next < INDEX_RING) {
        const struct transition *transition = &index->ring[(count->next - 1) % INDEX_RING];
        if (transition->main <= main) {
            break;
        }
        if (*budget == 0) {
            return INDEX_COUNT_MORE;
        }
        --*budget;
        count->next--;
        if (index_range_has(range, index_key_bytes(transition->key))) {
            count->keys += transition->created ? -1 : 1;
        }
    }
    return INDEX_COUNT_DONE;
}
