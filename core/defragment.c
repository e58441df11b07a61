/* Online defragmentation. The host copies the live data to a new file while the backend keeps serving, catches the
 * copy up and renames it over the old file (server/storage/defragment.h). The core then switches to it in one step.
 * Batches that complete before this job are in both files. Later batches are in the new file, and are read from
 * there once they leave `pending`. Open reads continue in the file where they started; the old file is closed after
 * the last one.
 *
 * Callers often compact just before they defragment. So defragmentation waits until the compaction's deletes are
 * committed, and briefly for the repacking that follows. A backend with little free space is left as it is. */
#include "core/core_impl.h"

#include "base/check.h"
#include "base/failpoint.h"

#define PATIENCE_MS 2000       /* how long to wait for repacking, which may never finish under load */
#define DELETES_MS (60 * 1000) /* how long to wait for a compaction's deletes; longer than a pin lasts */
#define WORTH_PARTS 32         /* skip the copy if less than 1/WORTH_PARTS of the file is free */
#define OLD_CHECK_MS 100

#define KEPT_BYTES ((uint64_t)18 << 20) /* LMDB memory worth reclaiming; above CORE_BATCH_BYTES plus one entry */
#define COPIED_TIMES 8                  /* copy at most this many times the memory that it frees */

void defragment_init(struct core *core)
{
    list_init(&core->defragment.waiting);
}

static void finish_requests(struct core *core, int error)
{
    struct list now;
    list_init(&now);
    list_splice(&now, &core->defragment.waiting);
    struct list *node;
    while ((node = list_pop_front(&now)) != NULL) {
        struct core_request *request = container_of(node, struct core_request, node);
        request->state = REQUEST_NONE;
        request->done(request, error, NULL);
    }
}

/* --- replaced backends that still have readers -------------------------------------------------------------------- */

static void close_unused(struct core *core)
{
    size_t kept = 0;
    for (size_t i = 0; i < core->defragment.old_backend_count; i++) {
        struct backend *old = core->defragment.old_backends[i];
        if (backend_has_readers(old)) {
            core->defragment.old_backends[kept++] = old;
        } else {
            core->env->close_backend(core->env, old);
        }
    }
    core->defragment.old_backend_count = kept;
}

static void keep_old(struct core *core, struct backend *old)
{
    core->defragment.old_backends =
        mem_realloc(core->defragment.old_backends, (core->defragment.old_backend_count + 1) * sizeof(struct backend *));
    core->defragment.old_backends[core->defragment.old_backend_count++] = old;
}

/* --- the copy ----------------------------------------------------------------------------------------------------- */

static void copied(struct core_job *job)
{
    struct core *core = job->owner;
    CHECK(!install_holds(core) && job->defragment.backend != kv_backend(core->kv));
    CHECK(job->defragment.backend == NULL || job->defragment.error == 0, "a failed copy must not replace the backend");
    core->defragment.out = false;
    if (job->defragment.backend != NULL) {
        keep_old(core, kv_replace_backend(core->kv, job->defragment.backend));
        core->stats.defragments_total++;
        histogram_observe(&core->times.defragments, core_clock_ns(core) - core->defragment.begun_ns);
    }
    finish_requests(core, job->defragment.error);
}

static void start_copy(struct core *core)
{
    core->defragment.next = false;
    core->defragment.out = true;
    core->defragment.begun_ns = core_clock_ns(core);
    core->defragment.job.kind = CORE_DEFRAGMENT;
    core->defragment.job.owner = core;
    core->defragment.job.done = copied;
    core->defragment.job.defragment = (struct core_defragment){.error = 0};
    core_job_start(core, &core->defragment.job);
}

static bool backend_is_quiet(const struct core *core)
{
    return !core->commits.wanted && !core->commits.out && !core->repacks.wanted && kv_compact_stored(core->kv);
}

static bool has_enough_free_space(const struct core *core)
{
    struct backend_stats stats = backend_stats(kv_backend(core->kv));
    return stats.size_in_use_bytes < stats.size_bytes &&
           (stats.size_bytes - stats.size_in_use_bytes) * WORTH_PARTS >= stats.size_bytes;
}

void defragment_slice(struct core *core)
{
    if (core->defragment.old_backend_count > 0) {
        close_unused(core);
    }
    if (list_empty(&core->defragment.waiting) || core->defragment.out || core->stopping || install_holds(core) ||
        core->repacks.out) {
        return;
    }
    if (!core->defragment.next && !backend_is_quiet(core) && core->now_ms < core->defragment.at_ms) {
        return;
    }
    if (has_enough_free_space(core) || FAILPOINTS_ENABLED("defrag")) {
        start_copy(core);
    } else {
        core->defragment.next = false;
        histogram_observe(&core->times.defragments, 0);
        finish_requests(core, 0);
    }
}

/* --- after a large delete ----------------------------------------------------------------------------------------- */

static void ignore_result(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)request;
    (void)error; /* after a failure, the memory stays allocated until the next attempt */
    (void)response;
}

/* A large delete is one commit, and LMDB keeps the memory of its largest commit until the backend is closed. So this
 * defragments to free that memory, if little data is left to copy. */
void defragment_after_deletion(struct core *core)
{
    struct backend_stats stats = backend_stats(kv_backend(core->kv));
    if (stats.largest_bytes >= KEPT_BYTES && stats.size_in_use_bytes <= stats.largest_bytes * COPIED_TIMES &&
        core->defragment.after_deletion.state == REQUEST_NONE) {
        core->defragment.after_deletion = (struct core_request){.done = ignore_result};
        (void)core_defragment(core, &core->defragment.after_deletion);
    }
}

bool defragment_holds(const struct core *core)
{
    return core->defragment.out || core->defragment.next;
}

void defragment_patience(struct core *core)
{
    /* A disk that refuses the compaction's deletes has no space for a copy either. */
    if (core->space.disk_full && !core->defragment.out && !kv_compact_stored(core->kv)) {
        finish_requests(core, ERR_DISK_FULL);
    }
    if (!list_empty(&core->defragment.waiting) && !kv_compact_stored(core->kv) &&
        core->now_ms < core->defragment.asked_ms + DELETES_MS) {
        core->defragment.at_ms = core->now_ms + PATIENCE_MS;
    }
    core->defragment.next = !list_empty(&core->defragment.waiting) && !core->defragment.out && !core->stopping &&
                            !install_holds(core) && core->now_ms >= core->defragment.at_ms;
}

uint64_t defragment_deadline(const struct core *core)
{
    uint64_t at = core->defragment.old_backend_count > 0 ? core->now_ms + OLD_CHECK_MS : UINT64_MAX;
    bool waiting = !list_empty(&core->defragment.waiting) && !core->defragment.out && !core->defragment.next;
    return waiting && core->defragment.at_ms < at ? core->defragment.at_ms : at;
}

int core_defragment(struct core *core, struct core_request *request)
{
    if (core->stopping) {
        return ERR_STOPPED;
    }
    if (list_empty(&core->defragment.waiting)) {
        core->defragment.asked_ms = core->now_ms;
        core->defragment.at_ms = core->now_ms + PATIENCE_MS;
        batches_hurry(core);
    }
    request->state = REQUEST_DEFRAGMENT;
    list_push_back(&core->defragment.waiting, &request->node);
    return 0;
}

void defragment_fail_all(struct core *core, int error)
{
    finish_requests(core, error);
}

void defragment_free(struct core *core)
{
    for (size_t i = 0; i < core->defragment.old_backend_count; i++) {
        backend_close(core->defragment.old_backends[i]);
    }
    free(core->defragment.old_backends);
}
