/* The size of the backend file, the size in use, and the size of the data without padding. */
#include "kv/backend/lmdb/backend_lmdb_impl.h"

static uint64_t table_bytes(const struct lmdb *l, MDB_txn *txn, MDB_dbi dbi)
{
    MDB_stat stat;
    if (mdb_stat(txn, dbi, &stat) != 0) {
        return 0;
    }
    return (uint64_t)(stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages) * l->page_bytes;
}

static uint64_t bytes_in_use(const struct lmdb *l, MDB_txn *txn)
{
    enum { META_PAGES = 2, FREE_LIST = 0, MAIN_TREE = 1 };
    uint64_t bytes =
        (uint64_t)META_PAGES * l->page_bytes + table_bytes(l, txn, FREE_LIST) + table_bytes(l, txn, MAIN_TREE);
    for (int i = 0; i < BACKEND_TABLES; i++) {
        bytes += table_bytes(l, txn, l->tables[i]);
    }
    return bytes;
}

/* Until the records are counted, this assumes half-empty pages. Nothing may be decided on that estimate. */
static uint64_t padding_bytes(const struct lmdb *l, MDB_txn *txn)
{
    const uint64_t bytes = table_bytes(l, txn, l->tables[BACKEND_KEY]);
    if (!l->records_counted) {
        return bytes / 2;
    }
    return bytes > l->record_bytes ? bytes - l->record_bytes : 0;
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
    MDB_txn *txn = ((struct lmdb_read *)r)->txn;
    const uint64_t in_use = bytes_in_use(l, txn), padding = padding_bytes(l, txn);
    lmdb_read_end(r);
    if (!atomic_load(&l->size_held)) {
        atomic_store(&l->size, (info.me_last_pgno + 1) * l->page_bytes);
    }
    atomic_store(&l->size_in_use, in_use);
    atomic_store(&l->data, in_use - padding);
    atomic_store(&l->data_counted, l->records_counted);
    return 0;
}
