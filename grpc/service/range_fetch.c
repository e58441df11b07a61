/* Prefetches the records of a range from disk. */
#include "grpc/service/range_fetch.h"

#include <stdatomic.h>
#include <stdlib.h>

struct range_fetch {
    struct loop_work work;
    struct kv_fetch *fetch;
    struct kv_range *range; /* NULL once the fetch is canceled */
    atomic_bool unwanted;   /* signals the cancellation to the worker thread */
    size_t *open;
    void (*done)(void *owner);
    void *owner;
};

static void run(struct loop_work *work)
{
    struct range_fetch *f = container_of(work, struct range_fetch, work);
    if (!atomic_load(&f->unwanted)) {
        kv_fetch_run(f->fetch);
    }
}

static void fetched(struct loop_work *work)
{
    struct range_fetch *f = container_of(work, struct range_fetch, work);
    --*f->open;
    kv_fetch_end(f->fetch, f->range);
    if (f->range != NULL) {
        f->done(f->owner);
    }
    free(f);
}

struct range_fetch *range_fetch_start(struct services *services, struct kv_range *range, void (*done)(void *owner),
                                      void *owner)
{
    struct range_fetch *f = mem_alloc(sizeof *f);
    *f = (struct range_fetch){
        .work = {.run = run, .done = fetched},
        .fetch = kv_range_fetch(range),
        .range = range,
        .open = server_work_count(services->server),
        .done = done,
        .owner = owner,
    };
    ++*f->open;
    loop_work_start(services->loop, &f->work);
    return f;
}

void range_fetch_cancel(struct range_fetch *fetch)
{
    if (fetch != NULL) {
        fetch->range = NULL;
        atomic_store(&fetch->unwanted, true);
    }
}
