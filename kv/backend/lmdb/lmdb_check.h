/* Verifies an LMDB 0.9 data file without trusting anything in it. LMDB itself detects almost no corruption, because it
 * has no checksums: of 400 single bit flips, 344 went unnoticed and 25 crashed it.
 *
 * The check of a whole file requires that:
 * - the newer meta page is well formed, and the other one does not belong to a later commit;
 * - every page up to the last one is either used or free, exactly once;
 * - each page's number, kind, bounds and nodes are valid, and all leaves are at the same depth;
 * - keys ascend through the whole tree, and are within the bounds set by their branch page;
 * - each table's counts of records, pages and depth are correct, and each record passes its table's own check.
 * It cannot detect changes in free pages, in the gap between a page's slots and nodes, or in padding, but nothing reads
 * those. Nor can it detect an intact but outdated tree; the log position reveals that.
 *
 * It works on bytes in memory and allocates one bit per page. A million records of 300 bytes take about 0.1 s. */
#ifndef KV_BACKEND_LMDB_LMDB_CHECK_H
#define KV_BACKEND_LMDB_LMDB_CHECK_H

#include "base/bytes.h"

/* The kind of corruption. */
enum lmdb_check_class {
    LMDB_CHECK_FINE,
    LMDB_CHECK_CUT,   /* the file is truncated */
    LMDB_CHECK_META,  /* a meta page */
    LMDB_CHECK_PAGE,  /* a page header, or a page that is used twice or lost */
    LMDB_CHECK_NODE,  /* a node within a page */
    LMDB_CHECK_ORDER, /* keys out of order or under the wrong branch */
    LMDB_CHECK_COUNT, /* a table's counts do not match its contents */
    LMDB_CHECK_FREE,  /* the list of free pages */
    LMDB_CHECK_TABLE, /* an unexpected or missing table */
    LMDB_CHECK_ROW,   /* a record fails its table's check */
    LMDB_CHECK_CLASSES,
};

const char *lmdb_check_class_name(enum lmdb_check_class class); /* "meta", "row", … */

/* A table whose leaves were not verified. */
struct lmdb_left {
    unsigned depth;
    uint64_t root, rows; /* rows: the table's stored record count */
};

struct lmdb_check {
    enum lmdb_check_class class;
    uint64_t offset;  /* file offset at which the corruption was detected */
    char reason[128]; /* empty if the file is intact */
    uint32_t page_bytes;
    uint64_t file_bytes;
    uint64_t txn;          /* number of the newest commit */
    uint64_t pages;        /* up to the highest page ever used, including the meta pages */
    uint64_t free_pages;   /* included in `pages` */
    uint64_t rows;         /* in all named tables */
    uint64_t record_bytes; /* lmdb_check_file only: lmdb_record_bytes of the verified records of table `key` */
    bool failed_write;     /* the older meta page has the remains of a later commit that failed */
    struct lmdb_left left;
};

/* The tables that the file must have, and the check of a record. */
struct lmdb_check_tables {
    unsigned count; /* numbered from 0; at most 64. 0 = accept any tables and records */
    const char *(*name)(unsigned table);
    bool (*row)(void *arg, unsigned table, struct bytes key, struct bytes value);
    void *arg;
};

/* Verifies the whole file. 0 or ERR_CORRUPT_DATA; *out is filled either way. */
int lmdb_check_contents(struct bytes contents, const struct lmdb_check_tables *tables, struct lmdb_check *out);

/* Verifies everything but the leaves and overflow pages of one table. out->left gets what a checked cursor
 * (kv/backend/lmdb/lmdb_checked_cursor.h) needs to read that table. */
int lmdb_check_without(struct bytes contents, const struct lmdb_check_tables *tables, unsigned table,
                       struct lmdb_check *out);

/* --- a file in use, in slices -------------------------------------------------------------------------------------- */

/* The position of a check in slices; zeroed = the beginning. It holds a key instead of a page number, so each slice may
 * read a different commit, or even a different file with the same records. */
struct lmdb_check_cursor {
    unsigned tree; /* 0 = the free list, then the tables by number + 1 */
    size_t key_len;
    uint8_t key[511];
};

struct lmdb_check_slice {
    struct lmdb_check_cursor cursor; /* advanced if the slice is intact */
    unsigned meta;                   /* the meta page, 0 or 1, of the commit to check */
    /* Called before any page other than a meta page is read. An error ends the slice and is returned. */
    int (*load)(struct lmdb_check_slice *slice, uint64_t offset, uint64_t len);
    bool full;      /* set by load: the slice ends after the next record */
    uint64_t pages; /* out: the approximate number of newly checked pages */
};

/* Checks the table records and one tree from the cursor on, at least one record. The check is complete when cursor.tree is
 * above tables->count. No slice sees the whole file, so pages that are lost or used twice may go unnoticed, and counts are
 * compared only for a tree that fits in one slice. 0, ERR_CORRUPT_DATA or an error of load. */
int lmdb_check_slice(struct bytes contents, uint32_t page_bytes, const struct lmdb_check_tables *tables,
                     struct lmdb_check_slice *slice, struct lmdb_check *out);

/* Verifies only the two meta pages, which is enough for LMDB to open the file. */
int lmdb_check_metas(struct bytes contents, struct lmdb_check *out);

#endif
