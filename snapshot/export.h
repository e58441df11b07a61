/* Streams a read view of the backend as a bbolt file, as etcd's Snapshot RPC does (bbolt.md "Snapshot stream and
 * file"). The file has all of etcd's buckets, with exactly the keys and values of the tables.
 *
 * There are two passes. The first lays out the trees without writing them, to find the size and the root pages. The
 * second emits the same pages from the start of the file to its end. Both run incrementally, hold a few pages and at
 * most one record in memory, and need no temporary file. A page is emitted as soon as it is full, so a branch page
 * follows its children and a tree's root comes last.
 *
 * Any thread, one at a time. The caller owns the view, which must outlive the export. */
#ifndef SNAPSHOT_EXPORT_H
#define SNAPSHOT_EXPORT_H

#include "snapshot/tables.h"

enum { SNAPSHOT_CHECKSUM = 32 }; /* the trailing SHA-256 of the file */

struct snapshot_export;

/* checksum: also compute the SHA-256. Snapshots for clients end with it; Raft snapshots have none. */
struct snapshot_export *snapshot_export_new(struct backend_read *view, bool checksum);
void snapshot_export_free(struct snapshot_export *e); /* NULL is allowed */
/* For a snapshot that goes to another member (snapshot/bbolt/outline.h). Call it before the second pass. */
void snapshot_export_add_outline(struct snapshot_export *e);

/* Runs the first pass for about `rows` records. Returns SNAPSHOT_MORE, SNAPSHOT_DONE or ERR_CORRUPT_DATA. */
int snapshot_export_plan(struct snapshot_export *e, size_t rows);
/* The file's size without the checksum. Valid after the first pass. */
uint64_t snapshot_export_bytes(const struct snapshot_export *e);

/* The second pass: fills `out` completely, except at the end of the file. SNAPSHOT_MORE; SNAPSHOT_DONE with the last
 * bytes; ERR_CORRUPT_DATA if records of the first pass are missing. */
int snapshot_export_read(struct snapshot_export *e, uint8_t *out, size_t cap, size_t *len);
/* The file's SHA-256. Valid after the second pass has returned SNAPSHOT_DONE. */
void snapshot_export_checksum(const struct snapshot_export *e, uint8_t out[SNAPSHOT_CHECKSUM]);

#endif
