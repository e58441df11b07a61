/* Converts a snapshot into a backend database: reads a bbolt file (snapshot/bbolt/reader.h) and writes a new LMDB
 * file next to the one in use. A failure leaves no file behind. The new database has no consistent index until it is
 * finished, so a partial file is never mistaken for a valid one.
 *
 * Buckets that etcd does not have are skipped, and so is the `kedge` table of the member that wrote the snapshot.
 *
 * Any thread, one at a time. The work is incremental. */
#ifndef SNAPSHOT_INSTALL_H
#define SNAPSHOT_INSTALL_H

#include "snapshot/stream/source.h"
#include "snapshot/tables.h"

struct snapshot_install_config {
    const char *snapshot; /* path of the bbolt file */
    const char *backend;  /* path of the new database; any leftover file there is removed */
    /* Tests and the simulator set these two instead of using files. The paths above are then only names. */
    struct snapshot_source *source;
    struct backend *into; /* must be empty */
    bool verify;          /* check the snapshot's trailing SHA-256, if it has one */
    bool threaded;        /* for tools: other threads compute the SHA-256 and write the records */
    /* The consistent index and term of the new database. A snapshot with a higher index is refused. index 0 = use
     * the snapshot's own. */
    uint64_t index, term;
    const struct backend_op *rows; /* extra records, such as the IDs in table `kedge`; must outlive the install */
    size_t row_count;
};

struct snapshot_install;

/* The strings in the config must live until snapshot_install_free. */
struct snapshot_install *snapshot_install_new(const struct snapshot_install_config *config);
/* Converts about `rows` records. SNAPSHOT_MORE; SNAPSHOT_DONE: the file is complete, synced and closed;
 * ERR_CORRUPT_DATA: the snapshot is refused; ERR_DISK_FULL, ERR_IO, ERR_ABSENT (no such snapshot). */
int snapshot_install_step(struct snapshot_install *i, size_t rows);
/* Instead of the steps, for a snapshot with an outline (snapshot/bbolt/outline.h): converts its next bytes.
 * config.snapshot is then only a name, and the caller checks any SHA-256. Returns 0 or an error as above. */
int snapshot_install_feed(struct snapshot_install *i, struct bytes data);
/* Call it after the last bytes were fed. SNAPSHOT_DONE or an error, as above. */
int snapshot_install_end(struct snapshot_install *i);
/* After an error: "FILE: offset N: what is wrong". */
const char *snapshot_install_reason(const struct snapshot_install *i);
/* Bytes of the snapshot read so far, and in total. */
void snapshot_install_progress(const struct snapshot_install *i, uint64_t *done, uint64_t *all);
/* Removes the new file unless it is complete. NULL is allowed. */
void snapshot_install_free(struct snapshot_install *i);

#endif
