#include "server/storage/background_verify.h"

#include "base/error.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "server/process/refuse.h"
#include "server/process/restart.h"
#include "server/storage/index_cache_file.h"

/* Without the index cache, the next start verifies everything first. */
static __attribute__((noreturn)) void refuse(const struct background_verify *check, const char *reason, bool corrupt)
{
    index_cache_file_remove(check->snap_dir);
    if (corrupt) {
        repair_restart(CORE_DAMAGE_DATABASE, reason);
    }
    refuse_start("failed to open the database", check->path, reason,
                 corrupt ? check->advice : "start the member again");
}

bool background_verify_run(struct background_verify *check, struct backend *backend, const atomic_bool *give_up)
{
    if (check->rows == NULL) {
        return true;
    }
    char *reason = NULL;
    uint64_t begun_ns = clock_monotonic_ns();
    int error = backend_lmdb_check(backend, kv_rows_reader(check->rows), give_up, &reason);
    const char *wrong = error == 0 ? kv_rows_wrong(check->rows) : reason != NULL ? reason : error_text(error);
    if (wrong != NULL && error != ERR_STOPPED) {
        refuse(check, wrong, error != ERR_IO); /* a lack of address space, for one, is no reason for a repair */
    }
    kv_rows_free(check->rows);
    check->rows = NULL;
    if (error == 0) {
        log_info("finished verifying the database in the background", log_str("path", check->path),
                 log_duration("took", clock_monotonic_ns() - begun_ns));
    }
    return error == 0;
}
