/* Readahead for table scans. LMDB maps its file with MADV_RANDOM, which suits gets but makes a scan wait for the
 * disk on every page. A scan therefore asks the kernel for the file several windows ahead, and maps each window as a
 * whole.
 *
 * If the file does not fit into the page cache, a one-time scan later evicts the pages that it brought in, so that a
 * backup does not push out the clients' working set. A window that is needed again stays. The records of an aged file
 * are scattered, so eviction makes a pass read most of it twice. */
#include "base/os/memory.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* Readahead is kept small, because it is queued on the disk ahead of the next WAL sync. */
enum { WINDOW = 128 << 10, AHEAD = 6, WORTH_IT = 1 << 20 };
enum { MOST_PAGES = WINDOW / 4096, LOANS = 32, LOANS_AT_ONCE = 2 };
enum { REQUESTED = 1, MAPPED = 2, LENT = 4 }; /* flags of a window; LENT = it was evicted once */

/* A range within one window that only this scan has loaded into the page cache, and will evict again. */
struct lmdb_loan {
    size_t at, len;
};

static void *place(const struct lmdb *l, size_t offset)
{
    return (uint8_t *)(uintptr_t)l->map + offset;
}

/* --- eviction ----------------------------------------------------------------------------------------------------- */

/* Evicts the `count` oldest ranges. Each madvise briefly interrupts the other CPUs, so adjacent ranges share a call.
 * Evicting many at once would stall this thread. */
static void evict(const struct lmdb *l, struct lmdb_ahead *a, size_t count)
{
    for (size_t i = 0; i < count;) {
        size_t at = a->loans[i].at, end = at;
        for (; i < count && a->loans[i].at == end; i++) {
            a->windows[end / WINDOW] = LENT;
            end += a->loans[i].len;
        }
        madvise(place(l, at), end - at, MADV_DONTNEED);
        posix_fadvise(l->lock_fd, (off_t)at, (off_t)(end - at), POSIX_FADV_DONTNEED);
    }
    a->loan_count -= count;
    memmove(a->loans, a->loans + count, a->loan_count * sizeof a->loans[0]);
}

/* The longest range of the window that is not in the page cache. Only that one is evicted later, because clients
 * probably use the rest. */
static struct lmdb_loan absent(const struct lmdb *l, size_t window)
{
    unsigned char in[MOST_PAGES];
    size_t page = (size_t)sysconf(_SC_PAGESIZE), pages = WINDOW / page;
    struct lmdb_loan longest = {0};
    if (mincore(place(l, window * WINDOW), WINDOW, in) != 0) {
        return longest;
    }
    for (size_t i = 0, len = 0; i < pages; i++) {
        len = (in[i] & 1) != 0 ? 0 : len + page;
        if (len > longest.len) {
            longest = (struct lmdb_loan){window * WINDOW + (i + 1) * page - len, len};
        }
    }
    return longest;
}

static void borrow(const struct lmdb *l, struct lmdb_ahead *a, size_t window)
{
    struct lmdb_loan loan = absent(l, window);
    if (loan.len == 0) {
        return;
    }
    if (a->loan_count == LOANS) {
        evict(l, a, LOANS_AT_ONCE);
    }
    a->loans[a->loan_count++] = loan;
}

/* --- readahead ---------------------------------------------------------------------------------------------------- */

uint64_t lmdb_cache_bytes(void)
{
    return memory_limit() / 2;
}

bool lmdb_fits_cache(const struct lmdb *l)
{
    return atomic_load(&l->size) < l->cache_bytes;
}

void lmdb_ahead_begin(const struct lmdb *l, struct lmdb_ahead *a, bool passes_by)
{
    size_t size = atomic_load(&l->size);
    if (a->windows == NULL && size >= WORTH_IT) {
        a->count = size / WINDOW; /* without the last, partial window */
        a->windows = mem_zalloc(a->count);
    }
    if (a->windows != NULL && a->loans == NULL && passes_by && !lmdb_fits_cache(l)) {
        a->loans = mem_alloc(LOANS * sizeof a->loans[0]);
    }
}

void lmdb_ahead_rewind(const struct lmdb *l, struct lmdb_ahead *a)
{
    if (a->loans != NULL) {
        evict(l, a, a->loan_count);
        memset(a->windows, 0, a->count);
    }
}

static void request_window(const struct lmdb *l, struct lmdb_ahead *a, size_t window)
{
    if (a->loans != NULL && (a->windows[window] & LENT) == 0) {
        borrow(l, a, window);
    }
    a->windows[window] |= REQUESTED;
    madvise(place(l, window * WINDOW), WINDOW, MADV_WILLNEED);
}

void lmdb_ahead_touch(const struct lmdb *l, struct lmdb_ahead *a, size_t offset)
{
    size_t window = offset / WINDOW;
    if (window >= a->count || (a->windows[window] & MAPPED) != 0) {
        return;
    }
    for (size_t i = window; i < a->count && i <= window + AHEAD; i++) {
        if (a->windows[i] == 0 || (i == window && a->windows[i] == LENT)) { /* reload evicted ones only on demand */
            request_window(l, a, i);
        }
    }
    a->windows[window] |= MAPPED;
    madvise(place(l, window * WINDOW), WINDOW, MADV_POPULATE_READ);
}

void lmdb_ahead_touch_value(const struct lmdb *l, struct lmdb_ahead *a, MDB_val value)
{
    const size_t at = (uintptr_t)value.mv_data - (uintptr_t)l->map;
    if (value.mv_size <= l->page_bytes / 2 || at >= l->map_bytes || value.mv_size >= l->map_bytes) {
        return;
    }
    for (size_t window = at / WINDOW; window < a->count && window * WINDOW < at + value.mv_size; window++) {
        lmdb_ahead_touch(l, a, window * WINDOW);
    }
}

/* The last few ranges are not evicted, because this may run on the core thread. */
void lmdb_ahead_end(struct lmdb_ahead *a)
{
    free(a->windows);
    free(a->loans);
    *a = (struct lmdb_ahead){0};
}
