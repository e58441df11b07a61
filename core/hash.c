/* Runs hashes over whole tables. The backend is first brought up to the applied index; a worker then reads a view of
 * it while the member keeps serving. */
#include "core/core_impl.h"

#include "base/check.h"

#define HASH_STEP_ROWS 10000

/* HASH_WAITING: in hashes.waiting, until a compaction finishes. HASH_VIEWING: it has a view or waits for one. */
enum hash_state { HASH_NONE, HASH_WAITING, HASH_VIEWING };

void hash_init(struct core *core)
{
    list_init(&core->hashes.waiting);
    list_init(&core->hashes.open);
}

/* Runs on a worker thread, so it must not access the core. */
static int hash_run(void *arg)
{
    struct core_hash *hash = arg;
    int progress;
    do {
        progress = atomic_load(&hash->give_up) ? ERR_STOPPED : kv_hash_step(hash->work, HASH_STEP_ROWS);
    } while (progress == KV_MORE);
    hash->result = kv_hash_result(hash->work);
    kv_hash_free(hash->work); /* on the worker, because freeing takes long for a large backend */
    hash->work = NULL;
    return progress;
}

static void record_duration(const struct core_hash *hash)
{
    struct core_times *times = &hash->core->times;
    if (hash->error == 0 && !hash->cancelled && hash->kind != KV_HASH_COMPACTION) {
        histogram_observe(hash->kind == KV_HASH_ALL ? &times->hashes : &times->revision_hashes,
                          core_clock_ns(hash->core) - hash->begun_ns);
    }
}

/* The last step of every hash that had a view. */
static void view_closed(struct core_view *view)
{
    struct core_hash *hash = view->owner;
    record_duration(hash);
    list_remove(&hash->node);
    hash->state = HASH_NONE;
    if (hash->work != NULL) {
        kv_hash_free(hash->work);
        hash->work = NULL;
    }
    if (hash->cancelled) {
        free(hash);
    } else if (hash->kind == KV_HASH_COMPACTION && hash->error == ERR_TIMEOUT) {
        hash_start(hash->core, hash); /* retry: the compaction needs it to sort the records to delete */
    } else {
        hash->done(hash, hash->error);
    }
}

static void hashed(struct core_view *view, int error)
{
    struct core_hash *hash = view->owner;
    hash->error = error;
    core_view_close(view);
}

static void view_opened(struct core_view *view, int error)
{
    struct core_hash *hash = view->owner;
    hash->error = error;
    if (error != 0) {
        core_view_close(view);
        return;
    }
    if (hash->core->publish.ready) { /* a failed initial corruption check would end the member without a repair */
        backend_read_may_fail(view->read);
    }
    hash->work = hash->kind == KV_HASH_COMPACTION ? kv_compact_hash(hash->core->kv, view->read)
                                                  : kv_hash_new(hash->kind, hash->revision, view->read);
    core_view_work(view, hash_run, hash, hashed);
}

void hash_start(struct core *core, struct core_hash *hash)
{
    hash->core = core;
    hash->begun_ns = core_clock_ns(core);
    hash->state = HASH_VIEWING;
    list_push_back(&core->hashes.open, &hash->node);
    hash->view =
        (struct core_view){.opened = view_opened, .closed = view_closed, .owner = hash, .may_be_unstored = true};
    CHECK(core_view_open(core, &hash->view, hash->index) == 0);
}

static bool compacting(struct core *core)
{
    enum kv_compact_state state = kv_compact_state(core->kv);
    return state == KV_COMPACT_HASH || state == KV_COMPACT_RUN;
}

/* Uses a cached hash, or starts to compute one. Returns the same values as core_hash. */
static int use_cache_or_start(struct core *core, struct core_hash *hash)
{
    if (hash->kind == KV_HASH_KV) {
        int error = kv_hash_cached(core->kv, hash->revision, &hash->result);
        if (error != ERR_ABSENT) {
            return error == 0 ? CORE_READY : error;
        }
    }
    hash->index = core->applied;
    hash_start(core, hash);
    return 0;
}

int core_hash(struct core *core, struct core_hash *hash, enum kv_hash_kind kind, int64_t revision)
{
    if (core->stopping) {
        return ERR_STOPPED;
    }
    hash->core = core;
    hash->kind = kind;
    hash->revision = revision;
    /* A running compaction will cache its own hash for its revision. Wait for it, because clients of etcd nearly always
     * see the compaction as finished. */
    if (kind == KV_HASH_KV && compacting(core)) {
        hash->state = HASH_WAITING;
        list_push_back(&core->hashes.waiting, &hash->node);
        return 0;
    }
    return use_cache_or_start(core, hash);
}

void hash_compaction_over(struct core *core)
{
    struct list now;
    if (list_empty(&core->hashes.waiting) || compacting(core)) {
        return;
    }
    list_init(&now);
    list_splice(&now, &core->hashes.waiting);
    struct list *node;
    while ((node = list_pop_front(&now)) != NULL) {
        struct core_hash *hash = container_of(node, struct core_hash, node);
        hash->state = HASH_NONE;
        int error = use_cache_or_start(core, hash);
        if (error != 0) {
            hash->done(hash, error == CORE_READY ? 0 : error);
        }
    }
}

void core_hash_cancel(struct core_hash *hash)
{
    switch ((enum hash_state)hash->state) {
    case HASH_WAITING:
        list_remove(&hash->node);
        free(hash);
        break;
    case HASH_NONE:
        free(hash);
        break;
    case HASH_VIEWING: /* view_closed frees it, now or soon */
        hash->cancelled = true;
        atomic_store(&hash->give_up, true);
        core_view_close(&hash->view);
        break;
    }
}

void hash_fail_all(struct core *core, int error)
{
    list_each(node, &core->hashes.open)
    {
        atomic_store(&container_of(node, struct core_hash, node)->give_up, true);
    }
    struct list *node;
    while ((node = list_pop_front(&core->hashes.waiting)) != NULL) {
        struct core_hash *hash = container_of(node, struct core_hash, node);
        hash->state = HASH_NONE;
        hash->done(hash, error);
    }
}
