/* Removes compacted revisions from the index. It visits only the keys that have old revisions, which are kept in a
 * list. */
#include "base/check.h"
#include "base/os/memory.h"
#include "kv/index/index_impl.h"

#include <stdlib.h>

struct compaction_pass {
    struct index *index;
    int64_t main;
    size_t budget;
    void (*drop)(void *arg, const struct index_key *key, const struct index_change *change);
    void *arg;
};

/* Drops the history's changes before `keep_from`, oldest first. False if the budget ran out. */
static bool history_drop(struct compaction_pass *pass, const struct index_key *key,
                         const struct index_change *keep_from)
{
    struct index_history *history = key->history;
    while (history->count > 0) {
        struct chunk *chunk = history->chunks[0];
        uint32_t n = 0;
        while (n < chunk->count && pass->budget > 0 && &chunk->changes[n] != keep_from) {
            history->bytes -= index_change_bytes(&chunk->changes[n]);
            pass->drop(pass->arg, key, &chunk->changes[n++]);
            pass->budget--;
            pass->index->revisions--;
        }
        if (n < chunk->count) {
            bool enough = &chunk->changes[n] == keep_from;
            chunk->count -= n;
            memmove(chunk->changes, &chunk->changes[n], chunk->count * sizeof chunk->changes[0]);
            return enough;
        }
        index_chunk_free(&pass->index->tree, chunk);
        history->count--;
        memmove(history->chunks, history->chunks + 1, history->count * sizeof history->chunks[0]);
    }
    return true;
}

/* The change after this one, which must be a result of index_change_at. */
static const struct index_change *history_after(const struct index_key *key, const struct index_change *change)
{
    const struct index_history *history = key->history;
    uint32_t n = index_chunks_until(history, change->main);
    const struct chunk *chunk = history->chunks[n - 1];
    CHECK(change >= chunk->changes && change < chunk->changes + chunk->count, "change is not of this key");
    if (change + 1 < chunk->changes + chunk->count) {
        return change + 1;
    }
    return n < history->count ? history->chunks[n]->changes : &key->newest;
}

/* Compacts one key from the list index->due. The key returns to index->past if a later compaction may have more to
 * drop. False if the budget ran out. */
static bool compact_key(struct compaction_pass *pass, struct index_key *key)
{
    struct index *index = pass->index;
    const struct index_change *last = index_change_at(key, pass->main);
    bool dead = last != NULL && !index_change_live(last) && last->main < pass->main;
    if (last != NULL) {
        const struct index_change *keep_from = dead && last != &key->newest ? history_after(key, last) : last;
        uint64_t before = key->history->bytes;
        bool done = history_drop(pass, key, keep_from);
        if (key->history->bytes != before) {
            tree_adjust(&index->tree, key, 0, 0, -(int64_t)(before - key->history->bytes));
        }
        if (!done) {
            return false;
        }
    }
    if (dead && last == &key->newest) {
        pass->drop(pass->arg, key, last);
        index->revisions--;
        tree_remove(&index->tree, key);
        index_key_free(&index->tree, key);
    } else if (key->history->count > 0 || !index_change_live(&key->newest)) {
        index_past_add(index, key);
    } else {
        index_history_free(&index->tree, key);
    }
    return true;
}

/* Counts below the compacted revision are never needed. So if the ring has nothing newer, its memory is released. */
static void trim_ring(struct index *index, int64_t main)
{
    enum { PAGE = 64 * 1024 }; /* the largest system page size */
    index->ring_floor = main > index->ring_floor ? main : index->ring_floor;
    if (index->transitions > 0 && index->ring[(index->transitions - 1) % INDEX_RING].main <= main) {
        uintptr_t from = ((uintptr_t)index->ring + PAGE - 1) / PAGE * PAGE;
        memory_give_back((void *)from, ((uintptr_t)(index->ring + INDEX_RING) - from) / PAGE * PAGE);
    }
}

bool index_compact(struct index *index, int64_t main, size_t *budget,
                   void (*drop)(void *arg, const struct index_key *key, const struct index_change *change), void *arg)
{
    CHECK(index->range_tombstone.main == INT64_MAX || main < index->range_tombstone.main,
          "a compaction overtakes a bulk delete");
    struct compaction_pass pass = {index, main, *budget, drop, arg};
    if (!index->compacting) {
        index->due = index->past;
        index->past = NULL;
        index->compacting = true;
    }
    while (index->due != NULL && pass.budget > 0) {
        struct index_key *key = index->due, *next = key->history->next;
        __builtin_prefetch(next);
        if (!compact_key(&pass, key)) {
            break;
        }
        pass.budget -= pass.budget > 0;
        index->due = next;
    }
    index->compacting = index->due != NULL;
    if (!index->compacting) {
        trim_ring(index, main);
    }
    *budget = pass.budget;
    return !index->compacting;
}
