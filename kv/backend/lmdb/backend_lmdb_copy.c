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
enum { LEAD = 4 << 20 }; /* more than the copier and the pipe hold */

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

/* LMDB's copier would wait for the disk on each page. It takes the records of table `key` in order, so a cursor that
 * stays a little ahead of it loads their pages with readahead. */
struct prefetch {
    struct lmdb *l;
    struct backend_read *read;
    MDB_cursor *cursor; /* NULL after the last record or an error, which the copier reports */
    size_t leaf;        /* file offset of the cursor's page */
    size_t passed;      /* bytes of the pages before the cursor */
};

static void prefetch_end(struct prefetch *p)
{
    if (p->cursor != NULL) {
        mdb_cursor_close(p->cursor);
    }
    if (p->read != NULL) {
        backend_read_end(p->read);
    }
    *p = (struct prefetch){.l = p->l};
}

static void prefetch_begin(struct prefetch *p, struct lmdb *l)
{
    struct backend_read *read;
    *p = (struct prefetch){.l = l};
    if (backend_read_begin(&l->base, &read) == 0) {
        struct lmdb_read *r = (struct lmdb_read *)read;
        p->read = read;
        lmdb_ahead_begin(l, &r->ahead, false);
        (void)mdb_cursor_open(r->txn, l->tables[BACKEND_KEY], &p->cursor);
    }
}

static void prefetch_until(struct prefetch *p, size_t bytes)
{
    const struct lmdb *l = p->l;
    const size_t page = l->page_bytes;
    struct lmdb_guard *before = lmdb_guard_enter(l->guard);
    while (p->cursor != NULL && p->passed < bytes) {
        struct lmdb_ahead *ahead = &((struct lmdb_read *)p->read)->ahead;
        MDB_val k, v;
        if (mdb_cursor_get(p->cursor, &k, &v, MDB_NEXT) != 0) {
            prefetch_end(p);
            break;
        }
        if (lmdb_page_at(l, k.mv_data) != p->leaf) {
            p->leaf = lmdb_page_at(l, k.mv_data);
            p->passed += page;
            lmdb_ahead_touch(l, ahead, p->leaf);
        }
        if (lmdb_page_at(l, v.mv_data) != p->leaf) {
            p->passed += ((uintptr_t)v.mv_data % page + v.mv_size + page - 1) / page * page;
            lmdb_ahead_touch_value(l, ahead, v);
        }
    }
    lmdb_guard_leave(before);
}

/* Copies the pipe to the file until EOF. 0, an errno or ECANCELED. */
static int take_pages(struct prefetch *prefetch, int from, int fd, const atomic_bool *give_up)
{
    uint8_t *buffer = mem_alloc(READ);
    off_t written = 0, synced = 0;
    ssize_t n = 1;
    int rc = 0;
    while (rc == 0 && n != 0) {
        prefetch_until(prefetch, (size_t)written + LEAD);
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
    struct prefetch prefetch;
    prefetch_begin(&prefetch, l);
    prefetch_until(&prefetch, LEAD);
    struct copier c = {.l = l, .pipe = ends[1]};
    int rc = thread_try_start(&thread, "store-copy", copy_pages, &c);
    if (rc != 0) {
        prefetch_end(&prefetch);
        close(ends[0]);
        close(ends[1]);
        return rc;
    }
    rc = take_pages(&prefetch, ends[0], fd, give_up);
    prefetch_end(&prefetch);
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
