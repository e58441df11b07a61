/* Reads a bbolt file: a saved snapshot, a Raft snapshot from another member, or etcd's own database.
 *
 * The input is untrusted. Page numbers, counts, offsets, lengths and overflows are bounds-checked before use. Each
 * page is visited at most once, which rules out cycles. Depth is bounded, and keys must be sorted and consistent
 * with the branch pages. The reader accepts what bbolt's own check accepts, except for what etcd never writes:
 * nested buckets and values outside buckets.
 *
 * Memory: one page per tree level (a page can be as large as its largest record), and two bits per page of the file.
 *
 * Any thread, one at a time. The source must outlive the reader. */
#ifndef SNAPSHOT_BBOLT_READER_H
#define SNAPSHOT_BBOLT_READER_H

#include "snapshot/bbolt/page.h"
#include "snapshot/stream/source.h"
#include "snapshot/tables.h"

/* What is in it, in the order of bbolt: buckets by name, each with its rows by key. Views are valid during the call. A
 * result other than 0 ends the reading with it. */
struct snapshot_visitor {
    int (*bucket)(struct snapshot_visitor *visitor, struct bytes name);
    int (*row)(struct snapshot_visitor *visitor, struct bytes key, struct bytes value);
};

struct snapshot_reader;

/* verify: check the SHA-256 at the end, if there is one, before anything else. */
struct snapshot_reader *snapshot_reader_new(struct snapshot_source *source, bool verify);
void snapshot_reader_free(struct snapshot_reader *r); /* NULL is allowed */

/* A slice: about `rows` rows, or some MiB of the checksum. SNAPSHOT_MORE; SNAPSHOT_DONE: all of it was given out and
 * nothing was wrong; ERR_CORRUPT_DATA, ERR_IO: see snapshot_reader_reason; or the visitor's result. */
int snapshot_reader_step(struct snapshot_reader *r, struct snapshot_visitor *visitor, size_t rows);

/* "offset N: what is wrong", after an error of its own. The caller knows the file's name. */
const char *snapshot_reader_reason(const struct snapshot_reader *r);
/* etcd's message if the trailing SHA-256 is wrong, otherwise NULL. */
const char *snapshot_reader_checksum_mismatch(const struct snapshot_reader *r);
/* No meta page was good: this is no database at all (etcd's "invalid database"). */
bool snapshot_reader_is_no_database(const struct snapshot_reader *r);

/* Once the first step has succeeded: the bytes of the pages in use, and the bytes of the file read so far. */
uint64_t snapshot_reader_bytes(const struct snapshot_reader *r);
uint64_t snapshot_reader_progress(const struct snapshot_reader *r);

#endif
