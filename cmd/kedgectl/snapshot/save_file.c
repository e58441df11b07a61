/* Writes a snapshot to FILE.part and renames it once it is complete (see save_file.h). */
#include "cmd/kedgectl/snapshot/save_file.h"

#include "base/check.h"
#include "base/net/address.h"
#include "base/os/atomic_file.h"
#include "base/os/thread.h"
#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include "cmd/common/signals.h"
#include "cmd/kedgectl/snapshot/direct_writer.h"
#include "cmd/kedgectl/snapshot/save_target.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *failed(const struct save_file *f, const char *what, int error_number)
{
    return arena_printf(f->arena, "%s (%s)", what, address_error(error_number));
}

/* --- signals ------------------------------------------------------------------------------------------------------ */

/* Read by the handler; changed only while the signals are blocked. */
static const char *part_now;
static void (*last_words_now)(void);

static void on_ending(int number)
{
    if (part_now != NULL) {
        unlink(part_now);
    }
    if (last_words_now != NULL) {
        last_words_now();
    }
    raise(number);
}

static void catch_signals(void)
{
    signals_catch(on_ending);
    /* Report a closed pipe and an exceeded file size limit as ordinary write errors. */
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN);
}

void save_file_on_signal(void (*last_words)(void))
{
    sigset_t before;
    signals_block(&before);
    last_words_now = last_words;
    signals_unblock(&before);
}

/* --- opening ------------------------------------------------------------------------------------------------------ */

/* Opens and locks FILE.part. Returns false if another save has just renamed that file; the caller then retries. */
static bool open_part(struct save_file *f, const char **error)
{
    struct stat is, named;
    f->fd = open(f->part, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
    if (f->fd < 0) {
        *error = arena_printf(f->arena, "could not open %s (open %s: %s)", f->part, f->part, address_error(errno));
        return true;
    }
    /* On a file system without locks, continue without one. */
    if (flock(f->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        *error = arena_printf(f->arena, "another save to %s is in progress (%s is locked)", f->path, f->part);
    } else if (fstat(f->fd, &is) != 0 || stat(f->part, &named) != 0 || is.st_ino != named.st_ino ||
               is.st_dev != named.st_dev) {
        close(f->fd);
        return false;
    } else if (!S_ISREG(is.st_mode)) {
        *error = arena_printf(f->arena, "%s is not a regular file", f->part);
    } else if (fchmod(f->fd, 0600) != 0 || ftruncate(f->fd, 0) != 0) {
        *error = arena_printf(f->arena, "could not overwrite %s (%s)", f->part, address_error(errno));
    }
    if (*error != NULL) {
        close(f->fd);
        f->fd = -1;
    }
    return true;
}

const char *save_file_open(struct save_file *f, struct arena *arena, const char *path)
{
    struct save_target target;
    *f = (struct save_file){.arena = arena, .path = path, .fd = -1};
    const char *error = save_target_find(&target, arena, path);
    if (error != NULL || target.file == NULL) {
        catch_signals();
        f->fd = target.fd;
        f->is_stdout = target.is_stdout;
        return error;
    }
    f->file = target.file;
    sigset_t before;
    f->part = arena_printf(arena, "%s.part", f->file);
    signals_block(&before);
    while (!open_part(f, &error)) {
    }
    if (error == NULL) {
        part_now = f->part;
        catch_signals();
    }
    signals_unblock(&before);
    return error;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

/* Paces the writeback, because the member's WAL may be on the same disk. */
static const char *settle(struct save_file *f, off_t from)
{
    int error = writeback_quickly(f->fd, f->settled, from, f->written);
    f->settled = from;
    return error == 0 ? NULL : failed(f, "could not write snapshot", error);
}

const char *save_file_write(struct save_file *f, struct bytes data)
{
    int error = f->direct != NULL ? direct_writer_write(f->direct, data) : write_all(f->fd, data);
    if (error != 0) {
        return failed(f, "could not write snapshot", error);
    }
    off_t from = f->written;
    f->written += (off_t)data.len;
    return f->part != NULL && f->direct == NULL ? settle(f, from) : NULL;
}

void save_file_direct_begin(struct save_file *f)
{
    CHECK(f->part != NULL && f->written == 0);
    f->direct = direct_writer_begin(f->fd);
}

const char *save_file_direct_end(struct save_file *f)
{
    int error = f->direct == NULL ? 0 : direct_writer_end(f->direct);
    f->direct = NULL;
    return error == 0 ? NULL : failed(f, "could not write snapshot", error);
}

static void sync_now(struct save_file *f)
{
    /* A pipe or a device cannot be synced, which is not an error. */
    f->sync_error = fsync(f->fd) == 0 || errno == EINVAL || errno == EROFS ? 0 : errno;
}

static void *sync_thread(void *arg)
{
    sync_now(arg);
    return NULL;
}

void save_file_sync_begin(struct save_file *f)
{
    CHECK(!f->syncing);
    f->syncing = thread_try_start(&f->syncer, "sync", sync_thread, f) == 0;
}

static void sync_end(struct save_file *f)
{
    if (f->syncing) {
        pthread_join(f->syncer, NULL);
        f->syncing = false;
    } else {
        sync_now(f);
    }
}

const char *save_file_read(struct save_file *f, struct snapshot_file *out)
{
    int fd = atomic_file_read_back(f->fd, f->part), error = fd < 0 ? errno : -snapshot_file_take(out, fd);
    return error == 0 ? NULL : failed(f, "could not read the snapshot back", error);
}

/* --- committing --------------------------------------------------------------------------------------------------- */

static const char *give_name(struct save_file *f)
{
    sigset_t before;
    const char *error = NULL;
    signals_block(&before); /* after the rename, FILE.part may belong to another save */
    if (atomic_file_commit(-1, f->part, f->file, ATOMIC_FILE_REPLACE) != 0) {
        error = arena_printf(f->arena, "could not rename %s to %s (%s)", f->part, f->file, address_error(errno));
    } else {
        part_now = NULL;
    }
    signals_unblock(&before);
    return error;
}

static const char *commit_named(struct save_file *f)
{
    if (f->sync_error == 0 && atomic_file_flush(f->fd) != 0) {
        f->sync_error = errno;
    }
    const char *error = f->sync_error != 0 ? failed(f, "could not sync snapshot", f->sync_error) : give_name(f);
    if (error != NULL) {
        save_file_discard(f);
        return error;
    }
    close(f->fd); /* releases the lock */
    f->fd = -1;
    return NULL;
}

const char *save_file_commit(struct save_file *f)
{
    CHECK(f->direct == NULL);
    sync_end(f);
    if (f->part != NULL) {
        return commit_named(f);
    }
    int error = close(f->fd) == 0 ? f->sync_error : errno;
    f->fd = -1;
    return error == 0 ? NULL : failed(f, "could not write snapshot", error);
}

void save_file_discard(struct save_file *f)
{
    (void)save_file_direct_end(f);
    if (f->syncing) {
        sync_end(f);
    }
    if (f->fd < 0) {
        return;
    }
    if (f->part != NULL) {
        sigset_t before;
        signals_block(&before);
        unlink(f->part);
        part_now = NULL;
        signals_unblock(&before);
    }
    close(f->fd);
    f->fd = -1;
}
