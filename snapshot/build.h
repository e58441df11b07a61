/* Builds a new backend database record by record. The result is a complete, synced LMDB file or no file at all. The
 * database has no consistent index until it is finished, so a partial file is never mistaken for a valid one.
 *
 * Any thread, one at a time. */
#ifndef SNAPSHOT_BUILD_H
#define SNAPSHOT_BUILD_H

#include "snapshot/bbolt/reader.h"
#include "snapshot/tables.h"

struct snapshot_build_config {
    const char *snapshot; /* the snapshot's name, for error messages */
    const char *backend;  /* path of the new file; any leftover file there is removed */
    struct backend *into; /* for tests and the simulator: an empty backend to fill, owned by the caller; or NULL */
    /* For a new cluster: the members and members_removed buckets are skipped, and the consistent index is the one
     * passed to snapshot_build_end, whatever the snapshot says. */
    bool new_cluster;
    bool disable_auth; /* turn authentication off in the new database */
    /* Adds this to the latest revision, and marks all history as compacted (wal.md, --bump-revision). 0 = no bump. */
    uint64_t bump_revision;
    int64_t bump_to; /* if this is above the latest revision, a bump ends here instead */
    bool threaded;   /* a separate thread writes the records while more arrive */
};

struct snapshot_build;

/* The strings in the config must live until snapshot_build_free. */
struct snapshot_build *snapshot_build_new(const struct snapshot_build_config *config);
/* Creates the file. Returns 0, or an error such as ERR_IO or ERR_DISK_FULL. */
int snapshot_build_begin(struct snapshot_build *b);

/* Instead of snapshot_build_begin, if the snapshot is a kedge database that nobody else needs: renames it to the new
 * file, so that its records are only counted and not copied. False if that is not possible; nothing has changed then. */
bool snapshot_build_adopt(struct snapshot_build *b, const char *path);
/* Call it after the last record of an adopted database, once the caller has closed that. Removes the records that a
 * copy would not have. 0, ERR_DISK_FULL or ERR_IO. */
int snapshot_build_reopen(struct snapshot_build *b);

/* Add the snapshot's content, in its order. Buckets that etcd does not have are skipped, and so is the `kedge`
 * table. 0, ERR_CORRUPT_DATA (the snapshot), ERR_DISK_FULL or ERR_IO. */
int snapshot_build_bucket(struct snapshot_build *b, struct bytes name);
int snapshot_build_row(struct snapshot_build *b, struct bytes key, struct bytes value);
/* Adds a record that is not in the snapshot. */
int snapshot_build_add(struct snapshot_build *b, const struct backend_op *row);
/* Writes the last records and the consistent index and term (0 = the snapshot's own), then syncs and closes the
 * file. A snapshot with a higher consistent index is refused, except for a new cluster. */
int snapshot_build_end(struct snapshot_build *b, uint64_t index, uint64_t term);

/* After an error: "FILE: …: what is wrong". */
const char *snapshot_build_reason(const struct snapshot_build *b);
/* Removes the file unless snapshot_build_end succeeded. NULL is allowed. */
void snapshot_build_free(struct snapshot_build *b);

#endif
