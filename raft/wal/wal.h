/* The write-ahead log: etcd 3.7's format plus sync markers (wal.md). etcd and kedge can open each other's WALs.
 *
 * A `struct wal` belongs to one thread at a time: the one that opened it hands it to the WAL thread. Only functions
 * marked "Any thread" may be called from other threads meanwhile.
 *
 * The WAL thread's loop:
 *
 *     for each waiting job:      wal_save(w, entries, n, hard_state)         collected in memory
 *     if any of them must_sync:  wal_sync(w)                                 one write, one fdatasync for all
 *     report the jobs as durable
 *     when idle:                 wal_prepare(w)                              allocates the next segment
 *
 * Errors: ERR_DISK_FULL means that the call wrote nothing and may be retried. After ERR_IO from a write or sync, every
 * further write fails and the member must exit. A failed sync is never retried, because the file's contents are unknown
 * (architecture.md, law 6). A `reason` parameter may be NULL. Otherwise it receives a message with the file and offset,
 * which the caller frees. */
#ifndef RAFT_WAL_WAL_H
#define RAFT_WAL_WAL_H

#include "raft/types.h"
#include "raft/wal/wal_fs.h"

#define WAL_SEGMENT_BYTES UINT64_C(64000000) /* nominal (limits.tsv): a segment may exceed it by one save */

struct wal;
struct raft;

struct wal_config {
    const struct wal_fs *fs;
    const char *dir;        /* DIR/member/wal, without a trailing slash; copied */
    uint64_t segment_bytes; /* 0 = WAL_SEGMENT_BYTES */
    uint64_t reserve_bytes; /* the reserve for a full disk (see wal_space); 0 = 1 MiB */
    bool no_sync;           /* --unsafe-no-fsync: wal_sync still writes, but does not sync */
};

struct wal_metadata {
    uint64_t node_id, cluster_id;
};

/* Sets *exists if the directory exists and has a file that is named like a WAL segment. Returns 0 or ERR_IO. */
int wal_exists(const struct wal_fs *fs, const char *dir, bool *exists, char **reason);

/* Durably creates the directory, unless it exists. Returns 0, ERR_DISK_FULL or ERR_IO. */
int wal_make_directory(const struct wal_config *config);

/* Atomically and durably creates a WAL. It holds the metadata, an empty snapshot record, and for a new cluster the
 * entries that add its members and the hard state that commits them. A joining member passes count 0 and state NULL.
 * The directory is created if necessary, and other files in it are left alone.
 * Returns 0, ERR_LOCKED, ERR_IO, ERR_DISK_FULL, or ERR_INVALID if a WAL already exists. */
int wal_create(const struct wal_config *config, struct wal_metadata metadata, const struct raft_entry *entries,
               size_t count, const struct raft_hard_state *state, struct wal **out, char **reason);

/* A summary of an opened WAL. */
struct wal_contents {
    struct wal_metadata metadata;
    struct raft_hard_state hard_state;
    /* The newest checkpoint at or below the commit index. The entries start after it. conf is empty for index 0,
     * and if etcd 3.4 wrote the checkpoint. */
    struct raft_position snapshot;
    struct raft_conf_state conf;
    uint64_t first_index; /* snapshot.index + 1 */
    uint64_t last_index;  /* snapshot.index if there are no entries */
    uint64_t last_term;
    uint64_t entry_count, record_count;
    bool repaired; /* a torn tail was cut off */
    char *repaired_file;
    uint64_t repaired_offset,
        repaired_bytes; /* where it was cut, and how much was dropped, up to the last nonzero byte */
};

void wal_contents_free(struct wal_contents *contents);

/* Opens the WAL for writing. It verifies all records since the newest checkpoint, locks the segments, and cuts off a
 * torn tail after copying the segment to NAME.wal.broken (wal.md "Opening and reading").
 * Returns 0; ERR_ABSENT if there is no WAL; ERR_LOCKED if another process has it open; ERR_CORRUPT_DATA, with nothing
 * changed and the file and offset in `reason`; ERR_IO; or ERR_DISK_FULL. */
int wal_open(const struct wal_config *config, struct wal **out, struct wal_contents *contents, char **reason);

/* wal_open in two steps, so that the caller can inspect the WAL before anything changes. wal_open_inspect reads,
 * verifies and locks it. Until wal_open_finish, only wal_term, wal_replay, wal_read and wal_abandon are allowed. If
 * wal_open_finish fails, it frees `w` and `contents`. */
int wal_open_inspect(const struct wal_config *config, struct wal **out, struct wal_contents *contents, char **reason);
/* Between the two steps: makes the records durable that were read. A killed process may have left them unsynced. */
int wal_open_sync(struct wal *w, char **reason);
int wal_open_finish(struct wal *w, struct wal_contents *contents, char **reason);

/* Verifies the WAL as wal_open does, but changes nothing and takes no lock (for kedgeutl). A torn tail is only
 * reported, in the `repaired` fields of `contents`. */
int wal_verify(const struct wal_config *config, struct wal_contents *contents, char **reason);

/* Like wal_verify, and then passes the entries to `entry` as wal_replay does. */
int wal_verify_entries(const struct wal_config *config, struct wal_contents *contents,
                       int (*entry)(void *arg, const struct raft_entry *e), void *arg, char **reason);

/* The term of an entry, or of the checkpoint that the WAL was opened at; 0 if unknown. For startup checks. */
uint64_t wal_term(const struct wal *w, uint64_t index);

/* Calls `entry` for each entry from `from` (>= contents.first_index) on, in order. Entries that a later record replaced
 * are skipped. The callback must take a reference to keep the data. A nonzero result stops the replay and is
 * returned. */
int wal_replay(struct wal *w, uint64_t from, int (*entry)(void *arg, const struct raft_entry *e), void *arg,
               char **reason);

/* Loads the WAL into a Raft instance that was created with contents.snapshot and has not started. For entries up to
 * `applied`, Raft gets the data of only about the last `bytes` of the WAL (0 = all), and the terms of the rest. */
int wal_restore(struct wal *w, struct raft *raft, uint64_t applied, size_t bytes, char **reason);

/* Reads the entries from..to (inclusive), which must be synced: at least one, then up to max_bytes of data. *out is an
 * array of *count entries; free it with wal_entries_free. Any thread. Returns 0; ERR_ABSENT if the segment was released
 * or an installed snapshot covers the entry; ERR_CORRUPT_DATA; ERR_IO; or ERR_AGAIN for a failure that says nothing
 * about the file, such as EMFILE. */
int wal_read(struct wal *w, uint64_t from, uint64_t to, size_t max_bytes, struct raft_entry **out, size_t *count,
             char **reason);
void wal_entries_free(struct raft_entry *entries, size_t count);

/* The values from wal_config. Any thread. */
const struct wal_fs *wal_file_system(const struct wal *w);
const char *wal_directory(const struct wal *w);

/* The oldest entry that wal_read can return. Any thread. */
uint64_t wal_first_index(struct wal *w);

/* Adds consecutive entries, which may replace earlier ones, and then the hard state (NULL or all zero = none). They
 * stay in memory until wal_sync or wal_flush, and the entry data must live until then. Returns 0, ERR_DISK_FULL
 * (nothing was added) or ERR_IO. */
int wal_save(struct wal *w, const struct raft_entry *entries, size_t count, const struct raft_hard_state *state);

/* The write time says when this member last added a client's write to its log, in milliseconds since 1970 by its own
 * clock (core/takeover.h). Set it before each save or checkpoint, which then records it. 0 = unknown. */
void wal_set_write_time(struct wal *w, int64_t wall_ms);
int64_t wal_write_time(const struct wal *w);
/* When the last segment was modified, which bounds an unknown write time; 0 = unknown. */
int64_t wal_modified_ms(const struct wal_config *config);

/* Writes and syncs everything that was saved, then starts a new segment if this one is full. Returns 0 or ERR_IO.
 * wal_save has already allocated the space, so running out of space here is ERR_IO too. */
int wal_sync(struct wal *w);
int wal_flush(struct wal *w); /* writes without syncing */

/* A sync marker proves that the previous write was synced, and normally begins the next write. When the log has been
 * idle for a while and wal_marker_due is true, wal_write_marker writes the marker alone, without a sync. 0, ERR_IO. */
bool wal_marker_due(const struct wal *w);
int wal_write_marker(struct wal *w);

/* Writes a checkpoint (etcd's WAL snapshot record) and syncs it with everything saved before. The .snap file and the
 * backend must already be durable up to `at`. Returns 0, ERR_DISK_FULL or ERR_IO. */
int wal_save_snapshot(struct wal *w, struct raft_position at, const struct raft_conf_state *conf);

/* Unlocks the segments that hold only entries before `index`, which must not exceed the last checkpoint. Then removes
 * the oldest of them until max_files remain (0 = keep all), or one is locked elsewhere. *removed, if given, counts
 * them. */
int wal_release(struct wal *w, uint64_t index, size_t max_files, size_t *removed);

/* The number of segments on disk. */
size_t wal_segment_count(const struct wal *w);

/* Counts the newest segments that wal_read can read, that were finished less than age_ms ago, and that fit into
 * max_bytes together. A segment's age starts at the first call after it was finished. now_ms is not 0. */
size_t wal_recent_segments(struct wal *w, uint64_t now_ms, uint64_t age_ms, uint64_t max_bytes);

/* Keeps wal_release from removing the entries from `from` on (UINT64_MAX = no hold), as long as the WAL is no larger
 * than max_bytes and the disk is not full. Any thread. */
void wal_hold(struct wal *w, uint64_t from, uint64_t max_bytes);
/* While `hold` is set, wal_release keeps a WAL that still has its first segment, unless the disk is full. Such a WAL can
 * rebuild a corrupt database. Any thread. */
void wal_hold_complete(struct wal *w, bool hold);

/* Allocates and locks the next segment, unless that is done. It takes less than a millisecond and does not sync.
 * Writing zeroes instead of only allocating gained nothing on ext4. After ERR_DISK_FULL, retry a second later. */
int wal_prepare(struct wal *w); /* 0, ERR_DISK_FULL or ERR_IO */

/* How many more bytes can certainly be saved. On a full disk, the last reserve_bytes of the segment are reserved for
 * entries that free space (alarms, compactions, lease revocations). Those may use total_bytes, and all others only
 * ordinary_bytes. Both are UINT64_MAX if the disk is not full or the next segment is ready. Any thread. */
struct wal_space {
    uint64_t ordinary_bytes, total_bytes;
};
struct wal_space wal_space(struct wal *w);

/* The path of the segment that is being written, if that file is no longer there; otherwise NULL. The caller frees it. */
char *wal_missing_path(struct wal *w);

/* Bytes of records written since this WAL was opened. Any thread. */
uint64_t wal_written_bytes(const struct wal *w);

const char *
wal_reason(const struct wal *w); /* why the last save, sync, flush, prepare or release failed; "" if none did */

/* Syncs what was saved, ends it with a sync marker, and frees everything; the files stay. */
void wal_close(struct wal *w);
/* Frees everything and writes nothing, as if the process had died. For tests and the simulator. */
void wal_abandon(struct wal *w);

#endif
