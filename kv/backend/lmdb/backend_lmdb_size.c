/* The size of the backend file, and the size in use. */
#include "kv/backend/lmdb/backend_lmdb_impl.h"

static size_t pages_of(const struct lmdb *l, MDB_txn *txn)
{
    size_t pages = 2; /* the meta pages */
    for (MDB_dbi i = 0; i < BACKEND_TABLES + 2; i++) {
        MDB_stat stat;
        MDB_dbi dbi = i < BACKEND_TABLES ? l->tables[i] : i - BACKEND_TABLES; /* 0, 1: LMDB's free list and main tree */
        if (mdb_stat(txn, dbi, &stat) == 0) {
            pages += stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages;
        }
    }
    return pages;
}

int lmdb_measure(struct lmdb *l)
{
    MDB_envinfo info;
    struct backend_read *r;
    int error = lmdb_read_begin(&l->base, &r);
    if (error != 0) {
        return error;
    }
    r->backend = &l->base;
    mdb_env_info(l->env, &info);
    size_t pages = pages_of(l, ((struct lmdb_read *)r)->txn);
    lmdb_read_end(r);
    if (!atomic_load(&l->size_held)) {
        atomic_store(&l->size, (info.me_last_pgno + 1) * l->page_bytes);
    }
    atomic_store(&l->size_in_use, pages * l->page_bytes);
    return 0;
}
