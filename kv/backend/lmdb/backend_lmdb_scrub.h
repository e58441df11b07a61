/* Verifies an LMDB backend that is in use, reading from the disk instead of the page cache.
 *
 * Each slice reads only pages of one read transaction, which no commit changes. The transaction ends with the slice, so
 * a scrub does not make the file grow. The next slice continues at the same key, even in a backend that has replaced
 * this one. Records that are written where the cursor has already passed are left to the next scrub. */
#ifndef KV_BACKEND_LMDB_BACKEND_LMDB_SCRUB_H
#define KV_BACKEND_LMDB_BACKEND_LMDB_SCRUB_H

#include "kv/backend/backend.h"
#include "kv/backend/lmdb/lmdb_check.h"

/* Zeroed, except for the first two fields, before the first slice. */
struct backend_scrub {
    size_t slice_bytes;    /* a slice ends after the record that takes it past this */
    int64_t last_revision; /* the scrub of table `key` stops soon after it, however fast the table grows */

    /* out */
    bool done;
    bool cached;            /* the file system has refused direct reads (base/os/direct_file.h) */
    uint64_t checked_bytes; /* of all slices; comes close to backend_stats.size_in_use_bytes */
    uint64_t read_bytes;    /* of all slices, including what was read ahead or more than once */
    char reason[512];       /* after an error: the file, the offset and what is wrong */

    struct lmdb_check_cursor cursor; /* private */
};

/* Checks the next slice. `read` may be renewed, and is of no other use afterwards. After an error, the same slice can be
 * tried again. Errors do not count as faults of the backend. Any thread.
 *   ERR_CORRUPT_DATA  the file is corrupt, or the disk cannot read a page that is in use
 *   ERR_AGAIN         the file is being replaced, or commits came too fast; try again with a new read
 *   ERR_IO            the check was not possible, which says nothing about the file */
int backend_lmdb_scrub(struct backend_read *read, struct backend_scrub *scrub);

#endif
