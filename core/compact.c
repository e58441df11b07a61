/* Drives physical compaction in small steps: removes old revisions from the index, has a worker compute etcd's
 * compaction hash (bbolt.md "Compaction hash cache"), and sends the deletes to the backend with the ordinary
 * batches. */
#include "core/core_impl.h"

#include "base/check.h"

#define COMPACT_POLL_MS 20 /* while a reader's pin blocks the compaction */
#define STORED_POLL_MS 200 /* until its deletes are committed and the pages are repacked */

void compaction_init(struct core *core)
{
    list_init(&core->compaction.waiting);
}

static void hashed(struct core_hash *hash, int error)
{
    struct core *core = hash->core;
    kv_compact_hashed(core->kv, error == 0, hash->result.hash);
    free(core->compaction.hash);
    core->compaction.hash = NULL;
}

static void start_compaction_hash(struct core *core)
{
    if (core->compaction.hash != NULL || core->stopping) {
        return;
    }
    struct core_hash *hash = mem_zalloc(sizeof *hash);
    hash->kind = KV_HASH_COMPACTION;
    hash->index = kv_compact_index(core->kv);
    hash->done = hashed;
    core->compaction.hash = hash;
    hash_start(core, hash);
}

/* Finishes the requests that wait for a physical compaction. A `done` callback may cancel other waiting requests. */
static void finish_waiters(struct core *core)
{
    struct list now;
    list_init(&now);
    list_splice(&now, &core->compaction.waiting);
    struct list *node;
    while ((node = list_pop_front(&now)) != NULL) {
        struct core_request *request = container_of(node, struct core_request, node);
        if (kv_compact_finished(core->kv, (int64_t)request->id)) {
            request->state = REQUEST_NONE;
            request->done(request, 0, NULL);
        } else {
            list_push_back(&core->compaction.waiting, node);
        }
    }
    if (!list_empty(&core->compaction.waiting) && kv_compact_state(core->kv) == KV_COMPACT_IDLE) {
        batches_hurry(core); /* the compaction is finished, but its deletes are not committed yet */
    }
}

void compact_fail_all(struct core *core, int error)
{
    struct list *node;
    while ((node = list_pop_front(&core->compaction.waiting)) != NULL) {
        struct core_request *request = container_of(node, struct core_request, node);
        request->state = REQUEST_NONE;
        request->done(request, error, NULL);
    }
}

void core_wait_compacted(struct core *core, struct core_request *request, int64_t revision)
{
    request->id = (uint64_t)revision;
    request->state = REQUEST_COMPACTED;
    list_push_back(&core->compaction.waiting, &request->node);
}

static bool step(struct core *core)
{
    size_t budget = batches_compaction_budget(core);
    if (budget == 0) {
        return false;
    }
    uint64_t begun_ns = core_clock_ns(core);
    int progress = kv_compact_step(core->kv, budget);
    CHECK(progress >= 0, "%s", error_name(progress));
    histogram_observe(&core->times.compaction_slices, core_clock_ns(core) - begun_ns);
    backend_applied(core);
    return progress == KV_MORE;
}

bool compact_slice(struct core *core)
{
    bool more = false, was_waiting = core->compaction.check_ms != 0;
    core->compaction.check_ms = 0;
    if (install_holds(core)) {
        return false;
    }
    switch (kv_compact_state(core->kv)) {
    case KV_COMPACT_IDLE:
        if (!kv_compact_stored(core->kv) || core->repacks.wanted) {
            core->compaction.check_ms = core->now_ms + STORED_POLL_MS;
        } else if (was_waiting) {
            space_look_soon(core); /* the file may now be worth shrinking, and an idle member has no other turn */
        }
        break;
    case KV_COMPACT_WAIT:
        core->compaction.check_ms = core->now_ms + COMPACT_POLL_MS;
        break;
    case KV_COMPACT_HASH:
        start_compaction_hash(core);
        break;
    case KV_COMPACT_RUN:
        if (kv_compact_backlogged(core->kv)) {
            batches_hurry(core); /* the end of that commit wakes the loop */
        } else if (!core->stopping) {
            more = step(core);
        }
        break;
    }
    if (!list_empty(&core->compaction.waiting)) {
        finish_waiters(core);
    }
    hash_compaction_over(core);
    return more;
}

uint64_t compact_deadline(const struct core *core)
{
    return core->compaction.check_ms == 0 ? UINT64_MAX : core->compaction.check_ms;
}

/* A hash of the old generation says nothing about the new one's compaction. */
void compact_drop_hash(struct core *core)
{
    if (core->compaction.hash != NULL) {
        core_hash_cancel(core->compaction.hash);
        core->compaction.hash = NULL;
    }
}
