/* Opens the LMDB environment and chooses the size and address of its memory map.
 *
 * The map has a fixed size while the process runs, because growing it would have to wait for all readers. Address space
 * is free, so the map is far larger than the quota. It can run out only where address space is limited (ulimit -v,
 * --backend-map-bytes, 39-bit addresses). Then even deletes would fail, because LMDB writes new pages before it frees
 * old ones. So well before that point only requests that free space are admitted (backend_stats.limit_bytes), and each
 * start maps more than the file's size. */
#include "base/check.h"
#include "base/log.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "kv/backend/lmdb/lmdb_lock_file.h"
#include <errno.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static const uint64_t map_usual = (uint64_t)1 << 40, kept_most = (uint64_t)256 << 20;

/* Called when one of LMDB's own assertions fails, which means that the file is inconsistent. */
__attribute__((noreturn)) static void assertion(MDB_env *env, const char *text)
{
    struct lmdb *l = mdb_env_get_userctx(env);
    lmdb_damage(l, NULL, text); /* the owner may restart the process to repair the file */
    log_fatal("corrupt database", log_str("path", l->path), log_str("error", text));
}

static uint64_t file_bytes(const struct lmdb *l)
{
    struct stat st;
    return stat(l->path, &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* The bytes to map beyond the file's size. Under an address space limit it takes half, because a second backend may be
 * built while this one is open. */
static uint64_t wanted_headroom(const struct backend_lmdb_config *config, uint64_t file)
{
    struct rlimit limit;
    uint64_t headroom = file * 3 > map_usual ? file * 3 : map_usual;
    if (config->map_bytes != 0) {
        uint64_t left = config->map_bytes > file ? config->map_bytes - file : 0;
        return left > file / 4 ? left : file / 2;
    }
    if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY && limit.rlim_cur / 2 < headroom) {
        headroom = limit.rlim_cur / 2;
    }
    return headroom;
}

/* Opens under a guard, so that a memory fault while LMDB writes its lock file is reported as such. */
static int env_open(struct lmdb *l, unsigned flags)
{
    enum { SLOT = 64, HEAD = 4096 };
    struct lmdb_lock_file lock;
    lmdb_lock_file_begin(&lock, l->path, LMDB_READERS * SLOT + HEAD);
    struct lmdb_guard *guard = lmdb_guard_add(l->path, NULL, 1), *before = lmdb_guard_enter(guard);
    int rc = mdb_env_open(l->env, lock.open_as, flags, 0600);
    lmdb_guard_leave(before);
    lmdb_guard_remove(guard);
    lmdb_lock_file_opened(&lock);
    return rc;
}

/* A read-only open uses no lock file, which it might lack permission to create. The flock keeps writers out. */
static int env_try(struct lmdb *l, const struct backend_lmdb_config *config, uint64_t map_bytes)
{
    unsigned flags = MDB_NOSUBDIR | MDB_NOTLS | MDB_NORDAHEAD;
    flags |= config->read_only ? MDB_RDONLY | MDB_NOLOCK : 0;
    flags |= config->unsafe_no_sync ? MDB_NOSYNC : 0;
    int rc = mdb_env_create(&l->env);
    if (rc != 0) {
        return rc;
    }
    mdb_env_set_userctx(l->env, l);
    mdb_env_set_assert(l->env, assertion);
    if ((rc = mdb_env_set_maxdbs(l->env, BACKEND_TABLES)) != 0 ||
        (rc = mdb_env_set_maxreaders(l->env, LMDB_READERS)) != 0 ||
        (rc = mdb_env_set_mapsize(l->env, map_bytes)) != 0 ||
        (rc = config->read_only ? mdb_env_open(l->env, l->path, flags, 0600) : env_open(l, flags)) != 0) {
        mdb_env_close(l->env);
        l->env = NULL;
    }
    return rc;
}

int lmdb_env_open(struct lmdb *l, const struct backend_lmdb_config *config)
{
    l->cache_bytes = lmdb_cache_bytes();
    enum { MIN_HEADROOM = 1 << 20 };
    uint64_t file = file_bytes(l), headroom = wanted_headroom(config, file);
    int rc;
    while ((rc = env_try(l, config, file + headroom)) == ENOMEM && headroom > 0) {
        headroom = headroom / 2 < MIN_HEADROOM ? 0 : headroom / 2;
    }
    if (rc == 0) {
        MDB_envinfo info;
        MDB_stat stat;
        mdb_env_info(l->env, &info);
        mdb_env_stat(l->env, &stat);
        int dead; /* stale reader slots of exited processes, if a tool kept the lock file in use */
        mdb_reader_check(l->env, &dead);
        l->map_bytes = info.me_mapsize;
        l->page_bytes = stat.ms_psize;
    }
    return rc;
}

uint64_t lmdb_env_limit(const struct lmdb *l)
{
    uint64_t kept = l->map_bytes / 4 < kept_most ? l->map_bytes / 4 : kept_most;
    return l->map_bytes >= map_usual ? 0 : l->map_bytes - kept;
}

/* LMDB does not report its map's address. A file from another machine may have larger pages than this one, so they need
 * not be aligned to their size in memory. So search backwards from the record for the page header that the file has. */
static int map_from_record(struct lmdb *l, uint64_t page, const void *row)
{
    enum { HEAD = 16, MACHINE_PAGE = 4096 /* the smallest system page size */ };
    uint8_t head[HEAD];
    size_t step = l->page_bytes < MACHINE_PAGE ? l->page_bytes : MACHINE_PAGE;
    const uint8_t *at = (const uint8_t *)row - (uintptr_t)row % step;
    if (pread(l->lock_fd, head, HEAD, (off_t)(page * l->page_bytes)) != HEAD) {
        return EIO;
    }
    for (size_t i = 0; i < l->page_bytes / step; i++, at -= step) {
        if (memcmp(at, head, HEAD) == 0) {
            l->map = at - page * l->page_bytes;
            l->guard = lmdb_guard_add(l->path, l->map, l->map_bytes);
            return 0;
        }
    }
    return MDB_CORRUPTED;
}

/* Replaces the number of a branch page with that of its first child. lmdb_check_impl.h describes the layout. */
static int first_child(const struct lmdb *l, uint64_t *page)
{
    enum { SLOTS_AT = 16 };
    const uint64_t at = *page * l->page_bytes;
    uint16_t slot, child[3];
    if (pread(l->lock_fd, &slot, sizeof slot, (off_t)(at + SLOTS_AT)) != sizeof slot ||
        pread(l->lock_fd, child, sizeof child, (off_t)(at + slot)) != sizeof child) {
        return EIO;
    }
    *page = child[0] | (uint64_t)child[1] << 16 | (uint64_t)child[2] << 32;
    return 0;
}

static int first_leaf(const struct lmdb *l, MDB_txn *txn, enum backend_table table, uint64_t *page)
{
    enum { MAIN_TABLE = 1, DEPTH_AT = 6, ROOT_AT = 40 };
    MDB_val name = lmdb_val(bytes_str(backend_table_name(table))), record;
    int rc = mdb_get(txn, MAIN_TABLE, &name, &record);
    if (rc != 0) {
        return rc;
    }
    uint16_t depth;
    memcpy(&depth, (const uint8_t *)record.mv_data + DEPTH_AT, sizeof depth);
    memcpy(page, (const uint8_t *)record.mv_data + ROOT_AT, sizeof *page);
    for (; depth > 1 && rc == 0; depth--) {
        rc = first_child(l, page);
    }
    return rc;
}

int lmdb_env_find_map(struct lmdb *l, MDB_txn *txn)
{
    MDB_cursor *cursor;
    MDB_val key, value;
    uint64_t page;
    int rc = mdb_cursor_open(txn, l->tables[BACKEND_KEDGE], &cursor);
    if (rc != 0) {
        return rc;
    }
    rc = mdb_cursor_get(cursor, &key, &value, MDB_FIRST);
    mdb_cursor_close(cursor);
    rc = rc != 0 ? rc : first_leaf(l, txn, BACKEND_KEDGE, &page);
    return rc != 0 ? rc : map_from_record(l, page, key.mv_data);
}
