/* Schedules the writing of the index cache, which speeds up the next start. The cache is written in the background,
 * one chunk at a time, at the pace of the disk. It waits for running compactions, and new compactions wait for it. */
#include "core/core_impl.h"

#include "base/check.h"

#define KEEP_RETRY_MS (10 * 60 * 1000)

static int write_index_cache(void *arg)
{
    struct core *core = arg;
    return core->env->write_index_cache(core->env, &core->index_cache.chunk);
}

static void chunk_written(struct core_job *job)
{
    struct core *core = job->owner;
    struct index_cache_state *k = &core->index_cache;
    k->out = false;
    k->not_before_ms = job->error != 0 ? core->now_ms + KEEP_RETRY_MS : 0;
    if (k->kv != NULL) {
        kv_index_cache_state(k->kv, &k->chunk, job->error == 0);
    }
    buffer_free(&k->chunk.bytes);
}

static void write_chunk(struct core *core)
{
    struct index_cache_state *k = &core->index_cache;
    batches_do_not_defer(core); /* after a crash, a cache that is ahead of the backend is useless */
    k->out = true;
    k->job = (struct core_job){.kind = CORE_WORK, .owner = core, .done = chunk_written};
    k->job.work = (struct core_work){.run = write_index_cache, .arg = core};
    list_init(&k->job.node);
    core_job_start(core, &k->job);
}

bool index_cache_slice(struct core *core)
{
    struct index_cache_state *k = &core->index_cache;
    if (core->env->write_index_cache == NULL || k->out || core->stopping || install_holds(core)) {
        return false;
    }
    if (k->kv != core->kv) {
        buffer_free(&k->chunk.bytes); /* it belongs to the replaced state machine */
        k->kv = core->kv;
    }
    if (kv_index_cache_step(core->kv, KV_BUDGET, &k->chunk)) {
        write_chunk(core);
        return false;
    }
    bool due = core->now_ms >= k->not_before_ms && kv_index_cache_due(core->kv, false);
    return kv_index_cache_writing(core->kv) || (due && kv_index_cache_begin(core->kv));
}

void index_cache_writing_free(struct core *core)
{
    CHECK(!core->index_cache.out);
    buffer_free(&core->index_cache.chunk.bytes);
}
