/* Makes a compacted copy of the backend while commits continue. LMDB's copier writes the live pages into a pipe;
 * records keep their checksums. Each chunk is written to disk before the next is read (base/os/writeback.h). */
#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "base/os/deferred_unlink.h"
#include "base/os/dir.h"
#include "base/os/pinned_dir.h"
#include "base/os/thread.h"
#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { READ = 256 << 10 };

struct copier {
    struct lmdb *l;
    int pipe;
    int result; /* an LMDB result */
};

static void *copy_pages(void *arg)
{
    struct copier *c = arg;
    struct lmdb_guard *before = lmdb_guard_enter(c->l->guard);
    c->result = mdb_env_copyfd2(c->l->env, c->pipe, MDB_CP_COMPACT);
    lmdb_guard_leave(before);
    close(c->pipe);
    return NULL;
}

/* Copies the pipe to the file until EOF. 0, an errno or ECANCELED. */
static int take_pages(int from, int fd, const atomic_bool *give_up)
{
    uint8_t *buffer = mem_alloc(READ);
    off_t written = 0, synced = 0;
    ssize_t n = 1;
    int rc = 0;
    while (rc == 0 && n != 0) {
        n = read(from, buffer, READ);
        if (n < 0) {
            rc = errno == EINTR ? 0 : errno;
            continue;
        }
        rc = write_all(fd, bytes_of(buffer, (size_t)n));
        written += n;
        if (rc == 0 && give_up != NULL && atomic_load(give_up)) {
            rc = ECANCELED;
        } else if (rc == 0 && written - synced >= WRITEBACK_BYTES) {
            rc = writeback_file(fd, synced, written);
            synced = written;
        }
    }
    free(buffer);
    return rc;
}

static int copy(struct lmdb *l, int fd, const atomic_bool *give_up)
{
    int ends[2];
    pthread_t thread;
    if (dir_free_bytes(fd) < atomic_load(&l->size_in_use)) {
        return ENOSPC; /* trying anyway would briefly take the last free space from the WAL */
    }
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return errno;
    }
    fcntl(ends[0], F_SETPIPE_SZ, READ);
    struct copier c = {.l = l, .pipe = ends[1]};
    int rc = thread_try_start(&thread, "store-copy", copy_pages, &c);
    if (rc != 0) {
        close(ends[0]);
        close(ends[1]);
        return rc;
    }
    rc = take_pages(ends[0], fd, give_up);
    close(ends[0]); /* stops the copier if it is still writing */
    pthread_join(thread, NULL);
    rc = rc != 0 ? rc : c.result;
    return rc != 0 ? rc : fsync(fd) == 0 ? 0 : errno;
}

int backend_lmdb_copy(struct backend *b, const char *path, const atomic_bool *give_up)
{
    CHECK(backend_lmdb_is_checked(b), "cannot copy a database that has not been verified");
    int fd = pinned_dir_open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int rc = fd < 0 ? errno : copy((struct lmdb *)b, fd, give_up);
    if (fd >= 0) {
        close(fd);
    }
    if (rc == 0) {
        return 0;
    }
    deferred_unlink(path);
    if (rc == ECANCELED) {
        return ERR_STOPPED;
    }
    log_warn("failed to copy the database", log_str("path", path), log_str("error", mdb_strerror(rc)));
    return lmdb_error(rc);
}

void backend_lmdb_hold_size(struct backend *b, bool hold)
{
    atomic_store(&((struct lmdb *)b)->size_held, hold);
}
