/* Prefetches records from disk, a few fetches at a time and in the order of their arrival. */
#include "grpc/service/range_fetch.h"

#include <stdatomic.h>
#include <stdlib.h>

/* A running fetch takes one of the backend's read transactions and one of libuv's four threads, which TLS handshakes
 * need too. The fetch of history is extra, because there is only one. */
#define MAX_RUNNING 3

struct range_fetch {
    struct loop_work work;
    struct list node; /* in services->fetches, until it runs */
    struct services *services;
    struct kv_range *range; /* NULL for history */
    struct kv_fetch *fetch; /* NULL until it runs */
    atomic_bool canceled;
    void (*done)(void *owner);
    void *owner;
};

static void run(struct loop_work *work)
{
    struct range_fetch *f = container_of(work, struct range_fetch, work);
    if (!atomic_load(&f->canceled)) {
        kv_fetch_run(f->fetch);
    }
}

static void fetched(struct loop_work *work);

static void launch(struct range_fetch *f, struct kv_fetch *fetch)
{
    f->fetch = fetch;
    f->work = (struct loop_work){.run = run, .done = fetched};
    f->services->fetches_running++;
    ++*server_work_count(f->services->server);
    loop_work_start(f->services->loop, &f->work);
}

static void launch_waiting(struct services *services)
{
    struct list *node;
    while (services->fetches_running < MAX_RUNNING && (node = list_pop_front(&services->fetches)) != NULL) {
        struct range_fetch *f = container_of(node, struct range_fetch, node);
        launch(f, kv_range_fetch(f->range));
    }
}

static void fetched(struct loop_work *work)
{
    struct range_fetch *f = container_of(work, struct range_fetch, work);
    f->services->fetches_running--;
    --*server_work_count(f->services->server);
    kv_fetch_end(f->fetch);
    launch_waiting(f->services);
    if (!atomic_load(&f->canceled)) {
        f->done(f->owner);
    }
    free(f);
}

struct range_fetch *range_fetch_start(struct services *services, struct kv_range *range, void (*done)(void *owner),
                                      void *owner)
{
    struct range_fetch *f = mem_alloc(sizeof *f);
    *f = (struct range_fetch){.services = services, .range = range, .done = done, .owner = owner};
    list_init(&f->node);
    list_push_back(&services->fetches, &f->node);
    launch_waiting(services);
    return f;
}

void range_fetch_cancel(struct range_fetch *fetch)
{
    if (fetch == NULL) {
        return;
    }
    if (fetch->fetch == NULL) {
        list_remove(&fetch->node);
        free(fetch);
    } else {
        atomic_store(&fetch->canceled, true);
    }
}

static void history_fetched(void *owner)
{
    struct services *services = owner;
    services->history_fetch = NULL;
    watch_source_ready(core_watch(services->core));
    loop_again(services->loop);
}

void range_fetch_history(struct services *services)
{
    struct kv *kv = core_kv(services->core);
    if (services->history_fetch == NULL && kv_history_is_cold(kv)) {
        services->history_fetch = mem_alloc(sizeof *services->history_fetch);
        *services->history_fetch =
            (struct range_fetch){.services = services, .done = history_fetched, .owner = services};
        launch(services->history_fetch, kv_history_fetch(kv));
    }
}
