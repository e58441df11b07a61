/* The steps of online defragmentation (see defragment.h). */
#include "server/storage/defragment.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/net/loop.h"
#include "base/os/clock.h"
#include <stdlib.h>

#define FIRST_CHUNK_BYTES ((size_t)1 << 20)

void defragment_begin(struct defragment *d, const struct generation_config *config, struct backend *backend)
{
    *d = (struct defragment){.config = config,
                             .from = backend,
                             .chunk_bytes = FIRST_CHUNK_BYTES,
                             .before = backend_stats(backend),
                             .begun_ns = clock_monotonic_ns()};
    backend_lmdb_hold_size(backend, true);
    log_info("defragmenting", log_str("path", config->backend.path),
             log_uint("current-db-size-bytes", d->before.size_bytes),
             log_uint("current-db-size-in-use-bytes", d->before.size_in_use_bytes));
}

void defragment_committed(struct defragment *d, const struct backend_batch *batch)
{
    if (d->from != NULL) {
        backend_follow_note(&d->follow, batch);
    }
}

void defragment_copy(struct defragment *d, const atomic_bool *give_up)
{
    char *reason = NULL;
    d->error = generation_copy(d->config, d->from, give_up, &d->copy, &reason);
    if (d->error != 0) {
        log_warn("failed to defragment", log_str("error", reason != NULL ? reason : error_text(d->error)));
    }
    free(reason);
}

/* Renames the copy over the database. */
static int take_over(struct defragment *d)
{
    int error = FAILPOINT_FAILS(defragBeforeRename, NULL) ? ERR_DISK_FULL
                                                          : backend_lmdb_rename(d->copy, d->config->backend.path);
    FAILPOINT(defragAfterRename);
    if (error == 0) {
        struct backend_stats after = backend_stats(d->copy);
        log_info("finished defragmenting directory", log_str("path", d->config->backend.path),
                 log_int("current-db-size-bytes-diff", (int64_t)after.size_bytes - (int64_t)d->before.size_bytes),
                 log_uint("current-db-size-bytes", after.size_bytes),
                 log_uint("current-db-size-in-use-bytes", after.size_in_use_bytes),
                 log_duration("took", clock_monotonic_ns() - d->begun_ns));
    }
    return error;
}

static bool is_missing(struct backend *backend)
{
    char *path = backend_lmdb_missing_path(backend);
    const bool missing = path != NULL;
    if (missing) {
        log_warn("failed to defragment", log_str("error", "the file was deleted or moved"), log_str("path", path));
    }
    free(path);
    return missing;
}

static void end(struct defragment *d)
{
    backend_follow_free(&d->follow);
    d->from = d->copy = NULL;
}

bool defragment_catch_up(struct defragment *d, struct core_defragment *out, int *error)
{
    bool same = false;
    *error = 0;
    if (d->error == 0) {
        d->error = backend_follow_step(&d->follow, d->from, d->copy, d->chunk_bytes, &same);
        d->chunk_bytes *= 2;
    }
    if (d->error == 0 && !same) {
        return false;
    }
    if (d->error == 0 && (is_missing(d->from) || is_missing(d->copy))) {
        d->error = ERR_IO; /* a failed rename would be fatal */
    }
    *out = (struct core_defragment){.error = d->error};
    if (d->error == 0) {
        *error = take_over(d);
        out->backend = d->copy;
    } else {
        generation_drop_copy(d->config, d->copy);
        backend_lmdb_hold_size(d->from, false);
    }
    end(d);
    return true;
}
