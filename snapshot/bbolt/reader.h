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

/* Receives the content in bbolt's order: buckets by name, each with its records by key. The bytes are valid during
 * the call. A nonzero result stops the reader, which returns it. */
struct snapshot_visitor {
    int (*bucket)(struct snapshot_visitor *visitor, struct bytes name);
    int (*row)(struct snapshot_visitor *visitor, struct bytes key, struct bytes value);
};

struct snapshot_reader;

/* verify: check the SHA-256 at the end, if there is one, before anything else. */
struct snapshot_reader *snapshot_reader_new(struct snapshot_source *source, bool verify);
void snapshot_reader_free(struct snapshot_reader *r); /* NULL is allowed */
/* Has another thread check the SHA-256 of a large file while the records are read. The visitor then gets records before
 * the file is known to be intact. shared: the source allows concurrent reads. Call it before the first step. */
void snapshot_reader_verify_in_parallel(struct snapshot_reader *r, bool shared);

/* Reads about `rows` records, or hashes a few MiB. Returns SNAPSHOT_MORE; SNAPSHOT_DONE if the whole file was read
 * and is valid; ERR_CORRUPT_DATA or ERR_IO (see snapshot_reader_reason); or the visitor's result. */
int snapshot_reader_step(struct snapshot_reader *r, struct snapshot_visitor *visitor, size_t rows);

/* "offset N: what is wrong" after an error of the reader, as opposed to the visitor. The caller adds the file name. */
const char *snapshot_reader_reason(const struct snapshot_reader *r);
/* etcd's message if the trailing SHA-256 is wrong, otherwise NULL. */
const char *snapshot_reader_checksum_mismatch(const struct snapshot_reader *r);
/* Neither meta page is valid, so the file is not a database (etcd's "invalid database"). */
bool snapshot_reader_is_no_database(const struct snapshot_reader *r);

/* Once the first step has succeeded: the bytes of the pages in use, and the bytes of the file read so far. */
uint64_t snapshot_reader_bytes(const struct snapshot_reader *r);
uint64_t snapshot_reader_progress(const struct snapshot_reader *r);

#endif
