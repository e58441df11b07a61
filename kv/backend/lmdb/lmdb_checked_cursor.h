/* A cursor over a table whose leaf pages are not verified yet (lmdb_check_without). LMDB could crash on a corrupt page, so this
 * cursor parses and checks each page itself. The file must not change meanwhile. Thread-safe. */
#ifndef KV_BACKEND_LMDB_LMDB_CHECKED_CURSOR_H
#define KV_BACKEND_LMDB_LMDB_CHECKED_CURSOR_H

#include "kv/backend/lmdb/lmdb_check_impl.h"

enum { LMDB_CHECKED_CURSOR_DEPTH = 32 };

/* Where a reader is. */
struct lmdb_checked_cursor {
    struct bytes contents;
    uint32_t page_bytes;
    struct lmdb_left table;
    struct lmdb_check *out; /* of a caller that wants to know what was wrong */
    /* private */
    struct walk walk;
    struct {
        const uint8_t *page;
        unsigned slot, count;
    } stack[LMDB_CHECKED_CURSOR_DEPTH]; /* of branches, then a leaf */
};

/* Goes to the first row whose key is not below this one. 0, ERR_ABSENT: there is none; ERR_CORRUPT_DATA. */
int lmdb_checked_cursor_seek(struct lmdb_checked_cursor *cursor, struct bytes key);
/* Behind either: the row. *value is what the file has of it. 0, ERR_CORRUPT_DATA. */
int lmdb_checked_cursor_row(struct lmdb_checked_cursor *cursor, struct bytes *key, struct bytes *value);
/* Goes to the next row. As lmdb_checked_cursor_seek. */
int lmdb_checked_cursor_next(struct lmdb_checked_cursor *cursor);

#endif
