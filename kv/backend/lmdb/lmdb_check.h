/* Verifies an LMDB 0.9 data file without trusting anything in it. LMDB itself detects almost no corruption, because
 * it has no checksums: of 400 single bit flips, 344 went unnoticed and 25 crashed it.
 *
 * What must be true of a whole file, and is checked here: the newer meta page is well formed, and the other one is not
 * of a later commit; every page up to the last one is used exactly once or free exactly once; each page's number, kind,
 * bounds and nodes are in order; keys ascend through the whole tree and lie between their branch's keys; all leaves are
 * at the same depth; rows, pages and depth are what the table's record counts; and each row satisfies its table's own
 * check, if there is one. What cannot be seen: bits in free pages, in the gap of a page between its slots and its
 * nodes, and in padding. Nobody reads those. And a tree that is whole but older than another one that is gone: the
 * log's position tells that.
 *
 * Works on bytes in memory and allocates one bit for each page. Takes about 0.1 s for a million rows of 300 bytes. */
#ifndef KV_BACKEND_LMDB_LMDB_CHECK_H
#define KV_BACKEND_LMDB_LMDB_CHECK_H

#include "base/bytes.h"

/* What kind of thing is wrong. */
enum lmdb_check_class {
    LMDB_CHECK_FINE,
    LMDB_CHECK_CUT,   /* the file is shorter than what it refers to */
    LMDB_CHECK_META,  /* a meta page */
    LMDB_CHECK_PAGE,  /* a page's head, or a page used twice or never */
    LMDB_CHECK_NODE,  /* what a page holds */
    LMDB_CHECK_ORDER, /* keys out of order or under the wrong branch */
    LMDB_CHECK_COUNT, /* a table's record does not count what is there */
    LMDB_CHECK_FREE,  /* the list of free pages */
    LMDB_CHECK_TABLE, /* a table that must not be there, or is missing */
    LMDB_CHECK_ROW,   /* a row's own check */
    LMDB_CHECK_CLASSES,
};

const char *lmdb_check_class_name(enum lmdb_check_class class); /* "meta", "row", … */

/* A table whose leaves were left out. */
struct lmdb_left {
    unsigned depth;
    uint64_t root, rows; /* rows: as it counts them */
};

struct lmdb_check {
    enum lmdb_check_class class;
    uint64_t offset;  /* in the file, where the damage was noticed */
    char reason[128]; /* a text; empty if all is well */
    uint32_t page_bytes;
    uint64_t file_bytes;
    uint64_t txn;        /* number of the newest commit */
    uint64_t pages;      /* up to the last one that was ever used, the meta pages too */
    uint64_t free_pages; /* of these */
    uint64_t rows;       /* in all named tables */
    bool failed_write;   /* the older meta page has what a failed write of the next commit's left there */
    struct lmdb_left left;
};

/* The tables that the file must have, and the check of a row. */
struct lmdb_check_tables {
    unsigned count; /* numbered from 0; at most 64. 0 = any tables, rows aren't checked */
    const char *(*name)(unsigned table);
    bool (*row)(void *arg, unsigned table, struct bytes key, struct bytes value);
    void *arg;
};

/* The whole file. 0 or ERR_CORRUPT_DATA; *out is filled either way. */
int lmdb_check_contents(struct bytes contents, const struct lmdb_check_tables *tables, struct lmdb_check *out);

/* All but the leaves of this table, and the data that these refer to: what leads to its rows, and all other tables. *out
 * has in `left` what lmdb_checked_cursor (kv/backend/lmdb/lmdb_checked_cursor.h) needs to read it. */
int lmdb_check_without(struct bytes contents, const struct lmdb_check_tables *tables, unsigned table,
                       struct lmdb_check *out);

/* --- a file in use, in slices -------------------------------------------------------------------------------------- */

/* The position of a check in slices; zeroed = the beginning. It names a key and no page, so each slice may be of another
 * commit, and even of another file with the same records. */
struct lmdb_check_cursor {
    unsigned tree; /* 0 = the free list, then the tables by number + 1 */
    size_t key_len;
    uint8_t key[511];
};

struct lmdb_check_slice {
    struct lmdb_check_cursor cursor; /* moved on if the slice is sound */
    unsigned meta;                   /* the meta page, 0 or 1, of the commit to check */
    /* Called before pages of the image other than the meta pages are read. An error ends the slice and is returned. */
    int (*load)(struct lmdb_check_slice *slice, uint64_t offset, uint64_t len);
    bool full;      /* set by load: the slice ends after the next record */
    uint64_t pages; /* out: those checked for the first time, roughly */
};

/* Checks the table records and one tree from the cursor on, at least one record. The check is complete when cursor.tree is
 * above tables->count. No slice sees the whole file, so pages that are lost or used twice may go unnoticed, and counts are
 * compared only for a tree that fits in one slice. 0, ERR_CORRUPT_DATA or an error of load. */
int lmdb_check_slice(struct bytes contents, uint32_t page_bytes, const struct lmdb_check_tables *tables,
                     struct lmdb_check_slice *slice, struct lmdb_check *out);

/* The two meta pages only: enough that LMDB will take them for what they are. */
int lmdb_check_metas(struct bytes contents, struct lmdb_check *out);

#endif
