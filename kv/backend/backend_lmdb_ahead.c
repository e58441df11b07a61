/* Reading ahead. LMDB maps its file with MADV_RANDOM, which is right for gets and makes each page that is not in memory
 * a wait for the disk of its own. Who reads a table in its order knows better: it asks the kernel for the file a window
 * at a time, some windows before it comes there, and maps each as a whole, before the first touch would fault its pages
 * in one by one. A window is asked for once: where rows lie in no order, the whole file is asked for at the most. */
#include "kv/backend/backend_lmdb_impl.h"
#include <stdlib.h>
#include <sys/mman.h>

/* What is asked for ahead stands in the disk's queue before the log's next sync. */
enum { WINDOW = 128 << 10, AHEAD = 6, WORTH_IT = 1 << 20 };

static bool set(uint8_t *bits, size_t i)
{
    bool was = bits[i / 8] >> i % 8 & 1;
    bits[i / 8] |= (uint8_t)(1 << i % 8);
    return was;
}

static void *window_at(const struct lmdb *l, size_t window)
{
    return (uint8_t *)(uintptr_t)l->map + window * WINDOW;
}

void lmdb_ahead_begin(const struct lmdb *l, struct lmdb_ahead *a)
{
    size_t size = atomic_load(&l->size);
    if (a->asked == NULL && size >= WORTH_IT) {
        a->count = size / WINDOW; /* not the last one: it may go beyond the file's end */
        a->asked = mem_zalloc(a->count / 8 + 1);
        a->mapped = mem_zalloc(a->count / 8 + 1);
    }
}

void lmdb_ahead_touch(const struct lmdb *l, struct lmdb_ahead *a, size_t offset)
{
    size_t window = offset / WINDOW;
    if (window >= a->count || set(a->mapped, window)) {
        return;
    }
    for (size_t i = window; i < a->count && i <= window + AHEAD; i++) {
        if (!set(a->asked, i)) {
            madvise(window_at(l, i), WINDOW, MADV_WILLNEED);
        }
    }
    madvise(window_at(l, window), WINDOW, MADV_POPULATE_READ);
}

void lmdb_ahead_end(struct lmdb_ahead *a)
{
    free(a->asked);
    free(a->mapped);
    *a = (struct lmdb_ahead){0};
}
