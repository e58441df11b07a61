/* Gives a restored database the name of the live one, and writes its copy for etcd. */
#include "cmd/snapshot/restore_readable.h"

#include "base/error.h"
#include "core/member/history_file.h"
#include "kv/cluster/lineage.h"
#include "kv/recovery/backend_meta.h"
#include "server/migrate/etcd_readable_file.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static int write_copy(struct backend_read *read, const char *snap_dir, char **reason)
{
    const struct generation_config config = {.snap_dir = snap_dir};
    struct etcd_readable_file file;
    int progress;
    etcd_readable_file_init(&file, &config);
    file.ending = true;
    etcd_readable_file_begin(&file, read, backend_get_number(read, BACKEND_META, "consistent_index"));
    while ((progress = etcd_readable_file_step(&file)) == SNAPSHOT_MORE) {
    }
    if (progress == ERR_IO) {
        *reason = mem_strdup(strerror(file.failed));
    }
    etcd_readable_file_end(&file);
    etcd_readable_file_release(&file);
    return progress;
}

/* The copy has no lineage. A member that starts from it must still know the history that the others are to join. */
static int keep_history(struct backend_read *read, const char *wal_dir)
{
    struct kv_lineage lineage = {0};
    const int error = kv_lineage_read(read, &lineage);
    return error != 0 || lineage.history == 0 ? error : history_file_write(wal_fs_posix(), wal_dir, lineage.history);
}

static int copy_database(const char *path, const char *snap_dir, const char *wal_dir, char **reason)
{
    const struct backend_lmdb_config config = {.path = path, .read_only = true};
    struct backend *backend = NULL;
    struct backend_read *read;
    int error = backend_open_lmdb(&config, &backend, reason);
    error = error != 0 ? error : backend_read_begin(backend, &read);
    if (error == 0) {
        error = write_copy(read, snap_dir, reason);
        error = error != 0 ? error : keep_history(read, wal_dir);
        backend_read_end(read);
    }
    backend_close(backend);
    return error;
}

char *restore_readable_finish(const char *snap_dir, const char *wal_dir)
{
    char *db = mem_printf("%s/db", snap_dir), *live = mem_printf("%s/" READABLE_BACKEND, snap_dir);
    char *reason = NULL, *text = NULL;
    int error = ERR_IO;
    if (rename(db, live) == 0) {
        error = copy_database(live, snap_dir, wal_dir, &reason);
    } else {
        reason = mem_strdup(strerror(errno));
    }
    if (error != 0) {
        text =
            mem_printf("cannot write the copy of the database that etcd-readable needs, so nothing was changed: %s: %s",
                       db, reason != NULL ? reason : error_text(error));
    }
    free(reason);
    free(live);
    free(db);
    return text;
}
