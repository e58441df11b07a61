/* A cursor over a table whose leaf pages are not verified yet (lmdb_check_without). LMDB could crash on a corrupt page, so this
 * cursor parses and checks each page itself. Unlike LMDB, it can also stop before a page that is not in memory. The tree
 * must not change meanwhile. Thread-safe. */
#ifndef KV_BACKEND_LMDB_LMDB_CHECKED_CURSOR_H
#define KV_BACKEND_LMDB_LMDB_CHECKED_CURSOR_H

#include "kv/backend/lmdb/lmdb_check_impl.h"

enum { LMDB_CHECKED_CURSOR_DEPTH = 32 };

struct lmdb_checked_cursor {
    struct bytes contents;
    uint32_t page_bytes;
    struct lmdb_left table;
    struct lmdb_check *out; /* receives the details of any corruption */
    /* Optional. Called before these bytes of the file are read. If it returns false, the cursor fails with ERR_AGAIN. */
    bool (*may_read)(void *arg, size_t offset, size_t len);
    void *arg;
    bool verified; /* the leaves were verified before, so only the nodes that are read are checked */
    /* private */
    struct walk walk;
    struct {
        const uint8_t *page;
        unsigned slot, count;
    } stack[LMDB_CHECKED_CURSOR_DEPTH]; /* the branch pages from the root down, then a leaf */
};

/* Moves to the first record at or after this key. 0, ERR_ABSENT if there is none, or ERR_CORRUPT_DATA. */
int lmdb_checked_cursor_seek(struct lmdb_checked_cursor *cursor, struct bytes key);
/* The current record, after a seek or next. *value still includes its checksum. 0 or ERR_CORRUPT_DATA. */
int lmdb_checked_cursor_row(struct lmdb_checked_cursor *cursor, struct bytes *key, struct bytes *value);
/* Moves to the next record. Returns the same as lmdb_checked_cursor_seek. */
int lmdb_checked_cursor_next(struct lmdb_checked_cursor *cursor);

#endif
