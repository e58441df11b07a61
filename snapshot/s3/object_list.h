/* Parses one page of a ListObjects response, version 1 or 2. Any thread. */
#ifndef SNAPSHOT_S3_OBJECT_LIST_H
#define SNAPSHOT_S3_OBJECT_LIST_H

#include "base/bytes.h"

enum { OBJECT_NAME_BYTES = 1024 + 1, OBJECT_CURSOR_BYTES = 2048 };

/* Where the next page starts. Zeroed before the first page. */
struct object_cursor {
    bool more;      /* there is a next page */
    bool is_marker; /* `next` is a version 1 marker, not a continuation token */
    char next[OBJECT_CURSOR_BYTES];
};

/* etag: "" if the server sent none. */
typedef void object_list_visit(void *owner, const char *key, uint64_t size, const char *etag);

/* Calls `visit` for each object and advances the cursor. Returns NULL, or why the listing cannot be completed. */
const char *object_list_page(struct bytes xml, struct object_cursor *cursor, object_list_visit *visit, void *owner);

#endif
