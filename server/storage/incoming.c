/* Writes a snapshot to disk while it arrives. */
#include "server/storage/incoming.h"

#include "base/error.h"
#include "base/os/atomic_file.h"
#include "base/os/dir.h"
#include "base/os/pinned_dir.h"
#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include "snapshot/bbolt/outline.h"
#include "snapshot/input.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

struct incoming {
    const struct generation_config *config;
    struct raft_position at;
    char *temporary, *final, *reason;
    struct buffer first_page; /* held back until it is complete, because it decides how the snapshot is saved */

    /* A snapshot that is converted. */
    struct snapshot_install *install;
    struct generation_marks marks;

    /* A snapshot that is saved as it is. */
    int file;
    off_t written, flushing, flushed;
};

struct incoming *incoming_new(const struct generation_config *config, struct raft_position at)
{
    static atomic_uint number;
    struct incoming *in = mem_alloc(sizeof *in);
    *in = (struct incoming){.config = config,
                            .at = at,
                            .temporary = mem_printf("%s/tmp%u.snap.db", config->snap_dir, atomic_fetch_add(&number, 1)),
                            .final = generation_snapshot(config, at.index),
                            .file = -1};
    return in;
}

/* failed: an errno, or 0. */
static int disk_result(struct incoming *in, int failed)
{
    if (failed == 0) {
        return 0;
    }
    in->reason = mem_printf("cannot write %s: %s", in->temporary, strerror(failed));
    return failed == ENOSPC || failed == EDQUOT ? ERR_DISK_FULL : ERR_IO;
}

static int append(struct incoming *in, struct bytes data)
{
    if (in->install != NULL) {
        return snapshot_install_feed(in->install, data);
    }
    int failed = write_all(in->file, data);
    in->written += (off_t)data.len;
    if (failed == 0 && in->written - in->flushing >= WRITEBACK_BYTES) {
        failed = writeback_quickly(in->file, in->flushed, in->flushing, in->written);
        in->flushed = in->flushing;
        in->flushing = in->written;
    }
    return disk_result(in, failed);
}

static int begin(struct incoming *in)
{
    if (pinned_dir_lost(in->temporary)) {
        return disk_result(in, errno);
    }
    if (!in->config->keeps_snapshots && in->first_page.len == PAGE_BYTES && outline_is_present(in->first_page.data)) {
        in->install = generation_converter(in->config, in->at, in->final, in->temporary, &in->marks);
    } else {
        in->file = open(in->temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        if (in->file < 0) {
            return disk_result(in, errno);
        }
    }
    return append(in, buffer_bytes(&in->first_page));
}

int incoming_write(struct incoming *in, struct bytes data)
{
    const size_t missing = PAGE_BYTES - in->first_page.len, held = data.len < missing ? data.len : missing;
    int error = 0;
    if (held > 0) {
        buffer_append(&in->first_page, data.data, held);
        error = held == missing ? begin(in) : 0;
    }
    return error != 0 || held == data.len ? error : append(in, bytes_skip(data, held));
}

static int finish(struct incoming *in)
{
    if (in->install != NULL) {
        return snapshot_install_end(in->install);
    }
    if (snapshot_input_file_is_lmdb(in->temporary)) { /* it would pass for a database that this member has built */
        in->reason = mem_printf("%s: the snapshot is not a bbolt file", in->final);
        return ERR_CORRUPT_DATA;
    }
    return disk_result(in, fsync(in->file) == 0 ? 0 : errno);
}

static int commit(struct incoming *in, bool replace)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* two transfers can have the same index */
    pthread_mutex_lock(&lock);
    const bool saved = !replace && access(in->final, F_OK) == 0
                           ? dir_sync_of(in->final) == 0
                           : atomic_file_commit(-1, in->temporary, in->final, ATOMIC_FILE_REPLACE) == 0;
    const int failed = saved ? 0 : errno;
    pthread_mutex_unlock(&lock);
    return disk_result(in, failed);
}

int incoming_save(struct incoming *in, bool replace)
{
    int error = in->first_page.len < PAGE_BYTES ? begin(in) : 0;
    error = error != 0 ? error : finish(in);
    return error != 0 ? error : commit(in, replace);
}

const char *incoming_reason(const struct incoming *in)
{
    return in->reason != NULL ? in->reason : snapshot_install_reason(in->install);
}

void incoming_free(struct incoming *in)
{
    if (in == NULL) {
        return;
    }
    if (in->file >= 0) {
        close(in->file);
    }
    generation_remove_file(in->temporary); /* first, because the converter would free a large file all at once */
    snapshot_install_free(in->install);
    buffer_free(&in->first_page);
    free(in->temporary);
    free(in->final);
    free(in->reason);
    free(in);
}
