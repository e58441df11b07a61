/* Builds a new database file from a Raft snapshot and installs it. */
#include "server/storage/generation.h"

#include "base/check.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/os/deferred_unlink.h"
#include "kv/cluster/provenance.h"
#include "snapshot/input.h"
#include <dirent.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define SNAPSHOT_ENDING ".snap.db"
#define STEP_ROWS 10000

char *generation_snapshot(const struct generation_config *config, uint64_t index)
{
    return mem_printf("%s/%016" PRIx64 SNAPSHOT_ENDING, config->snap_dir, index);
}

/* --- building ----------------------------------------------------------------------------------------------------- */

static int run_install(struct snapshot_install *install, const atomic_bool *give_up, char **reason)
{
    int progress;
    do {
        if (give_up != NULL && atomic_load(give_up)) {
            *reason = mem_strdup(error_text(ERR_STOPPED));
            return ERR_STOPPED;
        }
        progress = snapshot_install_step(install, STEP_ROWS);
    } while (progress == SNAPSHOT_MORE);
    if (progress != SNAPSHOT_DONE) {
        *reason = mem_strdup(snapshot_install_reason(install));
    }
    return progress;
}

struct snapshot_install *generation_converter(const struct generation_config *config, struct raft_position at,
                                              const char *snapshot, const char *path, struct generation_marks *marks)
{
    *marks = (struct generation_marks){
        .rows = {{BACKEND_PUT, BACKEND_KEDGE, bytes_str(MARK_MEMBER_ID), {marks->member_id, 8}},
                 {BACKEND_PUT, BACKEND_KEDGE, bytes_str(MARK_CLUSTER_ID), {marks->cluster_id, 8}},
                 kv_provenance_row(KV_COPIED)}};
    put_be64(marks->member_id, config->member_id);
    put_be64(marks->cluster_id, config->cluster_id);
    const struct snapshot_install_config settings = {.snapshot = snapshot,
                                                     .backend = path,
                                                     .verify = true,
                                                     .index = at.index,
                                                     .term = at.term,
                                                     .rows = marks->rows,
                                                     .row_count = sizeof marks->rows / sizeof marks->rows[0]};
    return snapshot_install_new(&settings);
}

/* Opening verifies all pages and records again, and builds the index in the same pass. */
static int open_generation(const struct generation_config *config, const char *path, struct generation *out,
                           char **reason)
{
    struct backend_lmdb_config backend = config->backend;
    struct kv_config state = config->kv;
    state.rows = kv_rows_new();
    backend.path = path;
    backend.beside_others = true;
    backend.rows = kv_rows_reader(state.rows);
    int error = backend_open_lmdb(&backend, &out->backend, reason);
    if (error == 0) {
        error = kv_open(&state, out->backend, &out->kv, reason);
    } else {
        kv_rows_free(state.rows);
    }
    if (error != 0 && out->backend != NULL) {
        backend_close(out->backend);
    }
    return error;
}

void generation_remove_file(const char *path)
{
    char *lock = mem_printf("%s-lock", path);
    deferred_unlink(path);
    deferred_unlink(lock);
    free(lock);
}

static int convert_and_open(const struct generation_config *config, struct raft_position at, const char *snapshot,
                            const atomic_bool *give_up, struct generation *out, char **reason)
{
    char *path = mem_printf("%s/db.tmp.%016" PRIx64, config->snap_dir, at.index);
    struct generation_marks marks;
    struct snapshot_install *install = generation_converter(config, at, snapshot, path, &marks);
    int error = run_install(install, give_up, reason);
    snapshot_install_free(install);
    if (error == 0) {
        error = open_generation(config, path, out, reason);
        if (error != 0) {
            generation_remove_file(path);
        }
    }
    free(path);
    return error;
}

static int open_converted(const struct generation_config *config, struct raft_position at, const char *snapshot,
                          struct generation *out, char **reason)
{
    int error = open_generation(config, snapshot, out, reason);
    if (error == 0 && kv_applied_index(out->kv) != at.index) {
        *reason = mem_printf("%s: the database is at index %" PRIu64 ", not %" PRIu64, snapshot,
                             kv_applied_index(out->kv), at.index);
        generation_close(out);
        return ERR_CORRUPT_DATA;
    }
    return error;
}

int generation_build(const struct generation_config *config, struct raft_position at, const atomic_bool *give_up,
                     struct generation *out, char **reason)
{
    char *snapshot = generation_snapshot(config, at.index);
    *out = (struct generation){0};
    *reason = NULL;
    FAILPOINT(applyBeforeOpenSnapshot);
    int error = snapshot_input_file_is_lmdb(snapshot) ? open_converted(config, at, snapshot, out, reason)
                                                      : convert_and_open(config, at, snapshot, give_up, out, reason);
    free(snapshot);
    FAILPOINT(applyAfterOpenSnapshot);
    return error;
}

static char *copy_path(const struct generation_config *config)
{
    return mem_printf("%s/db.tmp.defragment", config->snap_dir);
}

int generation_copy(const struct generation_config *config, struct backend *from, const atomic_bool *give_up,
                    struct backend **out, char **reason)
{
    struct backend_lmdb_config backend = config->backend;
    char *path = copy_path(config);
    *reason = NULL;
    FAILPOINT(defragBeforeCopy);
    int error = FAILPOINT_FAILS(defragOpenFileError, reason) ? ERR_IO : backend_lmdb_copy(from, path, give_up);
    if (error == 0) {
        backend.path = path;
        backend.beside_others = true;
        error = FAILPOINT_FAILS(defragdbFail, reason) ? ERR_IO : backend_open_lmdb(&backend, out, reason);
        if (error != 0) {
            generation_remove_file(path);
        }
    }
    free(path);
    return error;
}

void generation_drop_copy(const struct generation_config *config, struct backend *copy)
{
    if (copy != NULL) {
        char *path = copy_path(config);
        backend_close(copy);
        generation_remove_file(path);
        free(path);
    }
}

/* --- installing --------------------------------------------------------------------------------------------------- */

int generation_install(const struct generation_config *config, struct generation *generation, uint64_t index)
{
    FAILPOINT(raftBeforeApplySnap);
    int error = backend_lmdb_rename(generation->backend, config->backend.path);
    FAILPOINT(raftAfterApplySnap);
    if (error == 0 && !config->keeps_snapshots) {
        generation_drop_snapshot(config, index);
    }
    return error;
}

void generation_drop_snapshot(const struct generation_config *config, uint64_t index)
{
    char *snapshot = generation_snapshot(config, index);
    generation_remove_file(snapshot);
    free(snapshot);
}

void generation_close(struct generation *generation)
{
    kv_close(generation->kv);
    backend_close(generation->backend);
    *generation = (struct generation){0};
}

void generation_remove_snapshots(const struct generation_config *config, uint64_t index)
{
    DIR *stream = opendir(config->snap_dir);
    if (stream == NULL) {
        return;
    }
    for (struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        size_t len = strlen(entry->d_name), ending = strlen(SNAPSHOT_ENDING);
        if (len > ending && strcmp(entry->d_name + len - ending, SNAPSHOT_ENDING) == 0 &&
            strtoull(entry->d_name, NULL, 16) <= index) {
            char *snapshot = mem_printf("%s/%s", config->snap_dir, entry->d_name);
            generation_remove_file(snapshot);
            free(snapshot);
        }
    }
    closedir(stream);
}
