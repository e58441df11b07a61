/* Writes the bbolt copy of the database for --etcd-readable. */
#include "server/migrate/etcd_readable_file.h"

#include "base/error.h"
#include "base/os/atomic_file.h"
#include "base/os/deferred_unlink.h"
#include "base/os/dir.h"
#include "base/os/pinned_dir.h"
#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define PLAN_ROWS 20000
#define SPARE_BYTES ((uint64_t)64 << 20) /* disk space left free for the next WAL segment */

void etcd_readable_file_init(struct etcd_readable_file *file, const struct generation_config *config)
{
    *file = (struct etcd_readable_file){.config = config, .held = -1, .next.fd = -1};
}

void etcd_readable_file_begin(struct etcd_readable_file *file, struct backend_read *view, uint64_t index)
{
    file->next.export = snapshot_export_new(view, false);
    file->next.path = mem_printf("%s/tmp.image", file->config->snap_dir);
    file->next.index = index;
    file->next.written = 0;
}

static int fail(struct etcd_readable_file *file, int failed)
{
    file->failed = failed;
    return ERR_IO;
}

static int plan(struct etcd_readable_file *file)
{
    int progress = snapshot_export_plan(file->next.export, PLAN_ROWS);
    if (progress != SNAPSHOT_DONE) {
        return progress;
    }
    int fd = file->next.fd = pinned_dir_open(file->next.path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) != 0) {
        return fail(file, errno);
    }
    return dir_free_bytes(fd) < snapshot_export_bytes(file->next.export) + SPARE_BYTES ? fail(file, ENOSPC)
                                                                                       : SNAPSHOT_MORE;
}

void etcd_readable_file_release(struct etcd_readable_file *file)
{
    if (file->held >= 0) {
        close(file->held);
        file->held = -1;
    }
}

static int place(struct etcd_readable_file *file)
{
    char *db = mem_printf("%s/db", file->config->snap_dir);
    int failed = fsync(file->next.fd) == 0 ? 0 : errno;
    if (failed == 0) {
        etcd_readable_file_release(file);
    }
    failed = failed != 0                                                                   ? failed
             : atomic_file_commit(-1, file->next.path, db, ATOMIC_FILE_REPLACE_LARGE) == 0 ? 0
                                                                                           : errno;
    free(db);
    if (failed != 0) {
        return fail(file, failed);
    }
    file->held = file->next.fd;
    file->next.fd = -1;
    file->index = file->next.index;
    file->bytes = file->next.written;
    generation_remove_snapshots(file->config, file->index);
    return SNAPSHOT_DONE;
}

/* Drops the written data from the page cache: it is not read soon, and would evict the backend's pages. */
static int write_chunk(struct etcd_readable_file *file, struct bytes chunk)
{
    int fd = file->next.fd, failed = write_all(fd, chunk);
    off_t from = (off_t)file->next.written;
    file->next.written += chunk.len;
    if (failed == 0 && !file->ending) {
        failed = writeback_file(fd, from, (off_t)file->next.written);
        posix_fadvise(fd, from, (off_t)chunk.len, POSIX_FADV_DONTNEED);
    }
    return failed;
}

int etcd_readable_file_step(struct etcd_readable_file *file)
{
    if (file->next.fd < 0) {
        return plan(file);
    }
    size_t len;
    uint8_t *chunk = buffer_reserve(&file->next.chunk, WRITEBACK_BYTES);
    int progress = snapshot_export_read(file->next.export, chunk, WRITEBACK_BYTES, &len);
    int failed = progress < 0 ? 0 : write_chunk(file, bytes_of(chunk, len));
    return failed != 0 ? fail(file, failed) : progress == SNAPSHOT_DONE ? place(file) : progress;
}

void etcd_readable_file_end(struct etcd_readable_file *file)
{
    if (file->next.fd >= 0) {
        close(file->next.fd);
        deferred_unlink(file->next.path);
    }
    snapshot_export_free(file->next.export);
    buffer_free(&file->next.chunk);
    free(file->next.path);
    file->next = (typeof(file->next)){.fd = -1};
}
