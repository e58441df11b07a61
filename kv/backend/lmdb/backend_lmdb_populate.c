/* Loads a file into the page cache and into its memory map with several threads, and unmaps the pages again.
 *
 * While the kernel does this, no thread of the process can allocate or free memory. So while the server is running,
 * one thread does it in small steps. */
#include "base/os/thread.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum { THREADS = 4, CHUNK_BYTES = 64 << 20, SMALL_CHUNK_BYTES = 2 << 20 };

struct populate {
    uint8_t *map;
    size_t len, chunk_bytes;
    const atomic_bool *give_up; /* may be NULL */
    atomic_size_t next;         /* offset of the next chunk that no thread has taken */
    atomic_size_t broken;       /* the lowest unreadable offset; SIZE_MAX = none */
};

static void found_broken(struct populate *p, size_t at)
{
    size_t before = atomic_load(&p->broken);
    while (at < before && !atomic_compare_exchange_weak(&p->broken, &before, at)) {
    }
}

static void populate_chunk(struct populate *p, size_t at, size_t len)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    if (madvise(p->map + at, len, MADV_POPULATE_READ) == 0 || (errno != EFAULT && errno != EHWPOISON)) {
        return;
    }
    while (len > page && madvise(p->map + at, page, MADV_POPULATE_READ) == 0) {
        at += page;
        len -= page;
    }
    found_broken(p, at);
}

static void *run(void *arg)
{
    struct populate *p = arg;
    for (size_t at; (at = atomic_fetch_add(&p->next, p->chunk_bytes)) < p->len;) {
        if (p->give_up != NULL && atomic_load(p->give_up)) {
            break;
        }
        populate_chunk(p, at, p->len - at < p->chunk_bytes ? p->len - at : p->chunk_bytes);
    }
    return NULL;
}

size_t lmdb_populate(uint8_t *map, size_t len, bool beside_others, const atomic_bool *give_up)
{
    struct populate p = {.map = map,
                         .len = len,
                         .chunk_bytes = beside_others ? SMALL_CHUNK_BYTES : CHUNK_BYTES,
                         .give_up = give_up,
                         .broken = SIZE_MAX};
    pthread_t threads[THREADS - 1];
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    size_t chunks = beside_others ? 1 : (len + CHUNK_BYTES - 1) / CHUNK_BYTES, count = 0;
    while (count + 1 < THREADS && count + 1 < chunks && (long)count + 1 < cpus &&
           thread_try_start(&threads[count], "store-read", run, &p) == 0) {
        count++;
    }
    run(&p);
    while (count > 0) {
        pthread_join(threads[--count], NULL);
    }
    return atomic_load(&p.broken);
}

void lmdb_forget_pages(const uint8_t *map, size_t len)
{
    for (size_t at = 0; at < len; at += SMALL_CHUNK_BYTES) {
        madvise((void *)(uintptr_t)(map + at), len - at < SMALL_CHUNK_BYTES ? len - at : SMALL_CHUNK_BYTES,
                MADV_DONTNEED);
    }
}
