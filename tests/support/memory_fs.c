#include "base/check.h"
#include "base/containers/list.h"
#include "base/random.h"
#include "tests/support/memory_fs_impl.h"
#include <errno.h>
#include <stdlib.h>

enum { SECTOR = 512 };

struct memory_file {
    struct wal_file base;
    struct memory_fs *m;
    struct inode *inode;
    bool holds_lock;
    unsigned life;
};

struct memory_fs *memory_fs_of(const struct wal_fs *fs)
{
    return container_of((struct wal_fs *)(uintptr_t)fs, struct memory_fs, vtable);
}

static struct memory_file *file_of(struct wal_file *file)
{
    return (struct memory_file *)file;
}

int memory_fs_count_call(struct memory_fs *m, const char *what)
{
    if (m->quiet) {
        return 0;
    }
    m->calls++;
    if (m->fail_at != 0 && (m->calls == m->fail_at || (m->fail_on && m->calls > m->fail_at))) {
        m->failed = what;
        return m->fail_errno;
    }
    return 0;
}

static void dirty(struct inode *inode, size_t from, size_t to)
{
    bool clean = inode->dirty_from == inode->dirty_to;
    inode->dirty_from = clean || from < inode->dirty_from ? from : inode->dirty_from;
    inode->dirty_to = clean || to > inode->dirty_to ? to : inode->dirty_to;
}

/* All of it is durable. */
static void clean(struct inode *inode)
{
    struct buffer *now = &inode->now, *durable = &inode->durable;
    if (durable->len < now->len) {
        dirty(inode, durable->len, now->len);
        buffer_reserve(durable, now->len - durable->len);
    }
    durable->len = now->len;
    size_t to = inode->dirty_to < now->len ? inode->dirty_to : now->len;
    if (inode->dirty_from < to) {
        memcpy(durable->data + inode->dirty_from, now->data + inode->dirty_from, to - inode->dirty_from);
    }
    inode->dirty_from = inode->dirty_to = 0;
}

void memory_fs_inode_unref(struct inode *inode)
{
    if (inode != NULL && --inode->refs == 0) {
        buffer_free(&inode->now);
        buffer_free(&inode->durable);
        free(inode);
    }
}

struct inode *memory_fs_inode_ref(struct inode *inode)
{
    if (inode != NULL) {
        inode->refs++;
    }
    return inode;
}

/* --- files -------------------------------------------------------------------------------------------------------- */

static int m_open(const struct wal_fs *fs, const char *path, unsigned flags, struct wal_file **out)
{
    struct memory_fs *m = memory_fs_of(fs);
    int error = memory_fs_count_call(m, "open");
    if (error != 0) {
        return error;
    }
    struct name *n = memory_fs_find(&m->now, path);
    if (n == NULL && !(flags & WAL_FS_CREATE)) {
        return -ENOENT;
    }
    struct inode *inode = n != NULL ? n->inode : mem_zalloc(sizeof *inode);
    if (n == NULL) {
        memory_fs_change(m, path, inode, false);
    }
    if (flags & WAL_FS_TRUNCATE) {
        inode->now.len = inode->bad_to = 0;
    }
    struct memory_file *f = mem_zalloc(sizeof *f);
    *f = (struct memory_file){.base = {.fs = fs}, .m = m, .inode = memory_fs_inode_ref(inode), .life = m->life};
    *out = &f->base;
    return 0;
}

static void m_close(struct wal_file *file)
{
    struct memory_file *f = file_of(file);
    if (f->holds_lock && f->life == f->m->life) {
        f->inode->locked = false;
    }
    memory_fs_inode_unref(f->inode);
    free(f);
}

static int count_file_call(struct memory_file *f, const char *what)
{
    CHECK(f->life == f->m->life, "%s on a file that a dead process had opened", what);
    return memory_fs_count_call(f->m, what);
}

static int m_size(struct wal_file *file, uint64_t *out)
{
    *out = file_of(file)->inode->now.len;
    return count_file_call(file_of(file), "size");
}

static int m_read(struct wal_file *file, void *data, size_t len, uint64_t offset, size_t *got)
{
    const struct buffer *b = &file_of(file)->inode->now;
    size_t left = offset < b->len ? b->len - (size_t)offset : 0;
    *got = left < len ? left : len;
    if (*got > 0) {
        memcpy(data, b->data + offset, *got);
    }
    const struct inode *inode = file_of(file)->inode;
    int error = count_file_call(file_of(file), "read");
    if (error != 0 || offset >= inode->bad_to || offset + *got <= inode->bad_from) {
        return error;
    }
    error = file_of(file)->m->unreadable_errno;
    return error != 0 ? error : -EIO;
}

uint64_t memory_fs_used(const struct memory_fs *m)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < m->now.count; i++) {
        sum += m->now.list[i].inode->now.len;
    }
    return sum;
}

/* Makes the file at least len long, if there is space. Every modification passes through here. */
static int grow(struct memory_file *f, uint64_t len)
{
    struct buffer *b = &f->inode->now;
    f->inode->modified_ms = f->m->wall_ms != NULL ? f->m->wall_ms(f->m->wall_arg) : 0;
    if (len <= b->len) {
        return 0;
    }
    size_t more = (size_t)len - b->len;
    if (memory_fs_used(f->m) + more > f->m->space) {
        return -ENOSPC;
    }
    memset(buffer_reserve(b, more), 0, more);
    dirty(f->inode, b->len, b->len + more);
    b->len += more;
    return 0;
}

static int m_write(struct wal_file *file, struct iovec *iov, size_t count, uint64_t offset)
{
    struct memory_file *f = file_of(file);
    int error = count_file_call(f, "write");
    if (error != 0) {
        count = count / 2; /* some of it may have got there */
    }
    for (size_t i = 0; i < count; i++) {
        int full = grow(f, offset + iov[i].iov_len);
        if (full != 0) {
            return full;
        }
        memcpy(f->inode->now.data + offset, iov[i].iov_base, iov[i].iov_len);
        dirty(f->inode, (size_t)offset, (size_t)offset + iov[i].iov_len);
        offset += iov[i].iov_len;
    }
    return error;
}

static int m_allocate(struct wal_file *file, uint64_t offset, uint64_t len)
{
    struct memory_file *f = file_of(file);
    const uint64_t limit = f->m->allocation_limit;
    int error = count_file_call(f, "allocate");
    return error != 0 ? error : grow(f, offset + (limit != 0 && len > limit ? limit : len));
}

static int m_truncate(struct wal_file *file, uint64_t len)
{
    struct memory_file *f = file_of(file);
    int error = count_file_call(f, "truncate");
    if (error == 0 && len < f->inode->now.len) {
        f->inode->now.len = (size_t)len;
    }
    return error != 0 ? error : grow(f, len);
}

static int m_sync(struct wal_file *file)
{
    struct memory_file *f = file_of(file);
    int error = count_file_call(f, "sync");
    if (error == 0) {
        clean(f->inode);
    }
    return error;
}

static int m_lock(struct wal_file *file)
{
    struct memory_file *f = file_of(file);
    int error = count_file_call(f, "lock");
    if (error != 0 || f->holds_lock) {
        return error;
    }
    if (f->inode->locked) {
        return -EAGAIN;
    }
    f->inode->locked = f->holds_lock = true;
    return 0;
}

static int64_t m_modified_ms(const struct wal_fs *fs, const char *path)
{
    const struct name *n = memory_fs_find(&memory_fs_of(fs)->now, path);
    return n != NULL ? n->inode->modified_ms : 0;
}

/* --- control ------------------------------------------------------------------------------------------------------ */

struct memory_fs *memory_fs_new(void)
{
    struct memory_fs *m = mem_zalloc(sizeof *m);
    m->vtable = (struct wal_fs){.open = m_open,
                                .close = m_close,
                                .size = m_size,
                                .read = m_read,
                                .write = m_write,
                                .allocate = m_allocate,
                                .truncate = m_truncate,
                                .sync = m_sync,
                                .lock = m_lock,
                                .modified_ms = m_modified_ms};
    memory_fs_dir_calls(&m->vtable);
    m->failed = "";
    m->space = UINT64_MAX;
    return m;
}

static void free_names(struct names *names)
{
    for (size_t i = 0; i < names->count; i++) {
        free(names->list[i].path);
        memory_fs_inode_unref(names->list[i].inode);
    }
    free(names->list);
    *names = (struct names){0};
}

static void free_changes(struct memory_fs *m)
{
    for (size_t i = 0; i < m->change_count; i++) {
        memory_fs_drop_change(&m->changes[i]);
    }
    free(m->changes);
    m->changes = NULL;
    m->change_count = 0;
}

void memory_fs_free(struct memory_fs *m)
{
    free_changes(m);
    free_names(&m->now);
    free_names(&m->durable);
    for (size_t i = 0; i < m->dir_count; i++) {
        free(m->dirs[i]);
    }
    free(m->dirs);
    free(m);
}

const struct wal_fs *memory_fs_vtable(struct memory_fs *m)
{
    return &m->vtable;
}

void memory_fs_fail(struct memory_fs *m, uint64_t call, int negative_errno, bool from_then_on)
{
    m->calls = 0;
    m->fail_at = call;
    m->fail_errno = negative_errno;
    m->fail_on = from_then_on;
    m->failed = "";
}

void memory_fs_set_clock(struct memory_fs *m, int64_t (*wall_ms)(const void *arg), const void *arg)
{
    m->wall_ms = wall_ms;
    m->wall_arg = arg;
}

void memory_fs_quiet(struct memory_fs *m, bool quiet)
{
    m->quiet = quiet;
}

uint64_t memory_fs_calls(const struct memory_fs *m)
{
    return m->calls;
}

const char *memory_fs_failed_call(const struct memory_fs *m)
{
    return m->failed;
}

void memory_fs_limit_allocations(struct memory_fs *m, uint64_t bytes)
{
    m->allocation_limit = bytes;
}

void memory_fs_space(struct memory_fs *m, uint64_t bytes)
{
    m->space = bytes;
}

/* A sector or the length survives, or doesn't. */
static void crash_inode(struct inode *inode, struct random *r)
{
    size_t len = random_below(r, 2) ? inode->now.len : inode->durable.len;
    struct buffer after = {0};
    memset(buffer_reserve(&after, len), 0, len);
    after.len = len;
    for (size_t at = 0; at < len; at += SECTOR) {
        const struct buffer *from = random_below(r, 2) ? &inode->now : &inode->durable;
        size_t n = len - at < SECTOR ? len - at : SECTOR;
        if (at < from->len) {
            memcpy(after.data + at, from->data + at, from->len - at < n ? from->len - at : n);
        }
    }
    buffer_free(&inode->now);
    inode->now = after;
    inode->durable.len = 0;
    buffer_append(&inode->durable, after.data, after.len);
    inode->dirty_from = inode->dirty_to = 0;
    inode->locked = false;
}

void memory_fs_crash(struct memory_fs *m, uint64_t seed)
{
    struct random r;
    random_seed(&r, seed);
    bool happens = false;
    for (size_t i = 0; i < m->change_count; i++) {
        happens = m->changes[i].tied ? happens : random_below(&r, 2) == 1;
        if (happens) {
            memory_fs_set_name(&m->durable, m->changes[i].path, m->changes[i].inode);
        }
    }
    m->life++;
    free_changes(m);
    free_names(&m->now);
    for (size_t i = 0; i < m->durable.count; i++) {
        crash_inode(m->durable.list[i].inode, &r);
        memory_fs_set_name(&m->now, m->durable.list[i].path, m->durable.list[i].inode);
    }
}

void memory_fs_kill(struct memory_fs *m)
{
    m->life++;
    for (size_t i = 0; i < m->now.count; i++) {
        m->now.list[i].inode->locked = false;
    }
}
