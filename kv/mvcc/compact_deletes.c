/* Collects and sorts the revisions that a compaction deletes from the backend. */
#include "kv/mvcc/compact_deletes.h"
#include "base/check.h"

#include <stdlib.h>

#define BLOCK_DROPS 4096

static struct drop *slot(const struct compact_deletes *drops, size_t position)
{
    return &drops->blocks[position / BLOCK_DROPS][position % BLOCK_DROPS];
}

void compact_deletes_add(struct compact_deletes *drops, const struct drop *drop)
{
    CHECK(drops->first == 0, "a record is added after the deletes have started");
    size_t block = drops->end / BLOCK_DROPS;
    if (drops->end % BLOCK_DROPS == 0) {
        if (block == drops->block_capacity) {
            drops->block_capacity = block == 0 ? 16 : block * 2;
            drops->blocks = mem_realloc(drops->blocks, drops->block_capacity * sizeof drops->blocks[0]);
        }
        drops->blocks[block] = mem_alloc(BLOCK_DROPS * sizeof(struct drop));
    }
    *slot(drops, drops->end++) = *drop;
}

const struct drop *compact_deletes_at(const struct compact_deletes *drops, size_t position)
{
    return position < drops->end ? slot(drops, position) : NULL;
}

static int compare(const void *a, const void *b)
{
    const struct drop *x = a, *y = b;
    return revision_compare(drop_revision(x), drop_revision(y));
}

static bool in_order(const struct compact_deletes *drops)
{
    for (size_t i = drops->first + 1; i < drops->end; i++) {
        if (compare(slot(drops, i - 1), slot(drops, i)) > 0) {
            return false;
        }
    }
    return true;
}

void compact_deletes_sort(struct compact_deletes *drops)
{
    if (in_order(drops)) {
        return;
    }
    size_t count = compact_deletes_count(drops);
    struct drop *all = mem_alloc(count * sizeof all[0]);
    for (size_t i = 0; i < count; i++) {
        all[i] = *slot(drops, drops->first + i);
    }
    qsort(all, count, sizeof all[0], compare);
    for (size_t i = 0; i < count; i++) {
        *slot(drops, drops->first + i) = all[i];
    }
    free(all);
}

void compact_deletes_shift(struct compact_deletes *drops)
{
    CHECK(drops->first < drops->end, "no record is left to delete");
    CHECK(drops->first + 1 == drops->end || compare(slot(drops, drops->first), slot(drops, drops->first + 1)) <= 0,
          "records are not deleted in revision order");
    drops->first++;
    if (drops->first % BLOCK_DROPS == 0) {
        free(drops->blocks[drops->first / BLOCK_DROPS - 1]);
    }
}

void compact_deletes_free(struct compact_deletes *drops)
{
    for (size_t block = drops->first / BLOCK_DROPS; block * BLOCK_DROPS < drops->end; block++) {
        free(drops->blocks[block]);
    }
    free(drops->blocks);
    *drops = (struct compact_deletes){0};
}
