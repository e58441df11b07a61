/* Checks for missing files on demand, and waits for them. */
#include "server/storage/engine_files.h"

#include "base/os/pinned_dir.h"
#include <unistd.h>

#define PAUSE_US 100000

/* False if the member stops. */
static bool pause_between_checks(const struct engine *engine)
{
    usleep(PAUSE_US);
    return !atomic_load(&engine->giving_up);
}

bool engine_files_missing(struct log_jobs *log)
{
    struct engine *engine = container_of(log, struct engine, log_jobs);
    char *path = pinned_dir_lost(log->snap_dir) ? mem_strdup(log->snap_dir) : wal_missing_path(log->wal);
    file_check_report(&engine->wal_check, engine->loop, path);
    return engine->wal_check.missing || engine->backend_check.missing;
}

bool engine_await_files(struct log_jobs *log)
{
    bool waited = false;
    while (engine_files_missing(log)) {
        if (!pause_between_checks(container_of(log, struct engine, log_jobs))) {
            return false;
        }
        waited = true;
    }
    return waited;
}

void engine_await_backend(struct engine *engine)
{
    do {
        file_check_report(&engine->backend_check, engine->loop, backend_lmdb_missing_path(engine->backend));
    } while (engine->backend_check.missing && pause_between_checks(engine));
}
