/* Validates a bbolt file while it arrives, so that it need not be read again.
 *
 * This works for the layout that kedge writes (snapshot/export.h): no page is free, and every page follows its
 * children. A file that passes is one that the reader (reader.h) accepts. A file that does not pass may still be valid,
 * as etcd's are. Only the reader can decide that, and say what is wrong.
 *
 * Memory: one page with its overflow, and the first and last key of each page whose parent has not arrived. */
#ifndef SNAPSHOT_BBOLT_STREAM_CHECK_H
#define SNAPSHOT_BBOLT_STREAM_CHECK_H

#include "snapshot/bbolt/reader.h"

enum stream_check_state {
    STREAM_CHECK_MORE,    /* valid so far */
    STREAM_CHECK_VALID,   /* all pages have arrived; further bytes, such as the checksum, are ignored */
    STREAM_CHECK_UNKNOWN, /* another layout, or corrupt */
};

struct stream_check;

struct stream_check *stream_check_new(void);
void stream_check_free(struct stream_check *c); /* NULL is allowed */
/* Passes the records to a visitor as they arrive, before the file is known to be valid. The file then passes only if it
 * has a correct outline (outline.h) and the visitor always returns 0. Call it before the first bytes. */
void stream_check_visit(struct stream_check *c, struct snapshot_visitor *visitor);
/* The offset of the page that is expected next, or that did not pass. */
uint64_t stream_check_offset(const struct stream_check *c);
/* Takes the next bytes of the file, in chunks of any size. */
enum stream_check_state stream_check_feed(struct stream_check *c, struct bytes data);

#endif
