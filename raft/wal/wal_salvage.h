/* Finds corruption in a WAL, reads what is left of it, and replaces it with a log that begins at a later checkpoint
 * (wal.md "Sync markers", "Salvage and rebase"). `reason` is as in wal.h. */
#ifndef RAFT_WAL_WAL_SALVAGE_H
#define RAFT_WAL_WAL_SALVAGE_H

#include "raft/wal/wal.h"

/* --- a closed log ------------------------------------------------------------------------------------------------- */

struct wal_salvage {
    char *damage; /* the first corruption, with file and offset; NULL if none (a torn tail does not count) */
    bool has_metadata;
    struct wal_metadata metadata;

    /* The WAL still proves the member's term, vote and last index. If this is false, the member may have promised more
     * than the fields below say. They then describe the last readable part, and serve only for reports. */
    bool end_intact;
    struct raft_hard_state hard_state; /* all zero for a member that has never had a term */
    /* The unbroken run of valid entries that ends the log. It is empty if first_index is last_index + 1. Entries below
     * first_index were released, replaced by a snapshot, or lost to corruption. */
    uint64_t first_index, last_index;
    /* The newest readable checkpoint that the commit index covers; index 0 if there is none. It may be below the run. */
    struct raft_position snapshot;

    int64_t write_ms;               /* as wal_write_time */
    bool has_first_term_checkpoint; /* a restore writes such a checkpoint, whose data no entry holds */

    struct wal *log; /* private */
};

/* Reads every segment of a log, corrupt or not. It changes nothing and takes no lock. An unreadable block and a missing
 * or truncated segment count as corruption. Returns 0 (free *out with wal_salvage_free), ERR_ABSENT if there is no log,
 * ERR_INVALID if the segments are of different members, or ERR_IO if a failure says nothing about the files, such as
 * EACCES. */
int wal_salvage(const struct wal_config *config, struct wal_salvage *out, char **reason);
/* The same, but if a gap lies between entry `index` + 1 and the end of the log, the run and the checkpoint are those
 * before the gap, and end_intact is false. *end_index is the last index that the log mentions. */
int wal_salvage_after(const struct wal_config *config, uint64_t index, struct wal_salvage *out, uint64_t *end_index,
                      char **reason);
void wal_salvage_free(struct wal_salvage *salvage);

/* The term of an entry of the run, or of the entry just before it. 0 if it is not known. */
uint64_t wal_salvage_term(const struct wal_salvage *salvage, uint64_t index);

/* Like wal_replay, for the entries from `from` (>= first_index) to last_index. */
int wal_salvage_replay(const struct wal_salvage *salvage, uint64_t from,
                       int (*entry)(void *arg, const struct raft_entry *e), void *arg, char **reason);

struct wal_rebase {
    struct raft_position at;            /* the new checkpoint, which must be committed; it may be past the log's end */
    const struct raft_conf_state *conf; /* the membership there; may be NULL for index 0 */
    bool drop_entries;                  /* the log has another term at `at`, so the entries after it are void */
    /* The old segments move into this directory, which must be on the same file system. It is created if necessary,
     * and so is its parent. */
    const char *damaged_dir;
};

/* Replaces the salvaged log with one that has the checkpoint, the hard state and the entries after the checkpoint.
 * The commit index and the term rise as far as the checkpoint requires, and the vote is kept unless the term rises.
 * etcd 3.5 and 3.6 also need the checkpoint's .snap file, so write that first (snap_file_write).
 *
 * After a crash, wal_open finds either the old log or the new one. In the second case it renames the old segments that
 * were not moved yet to NAME.wal.damaged. Afterwards `salvage` may only be freed.
 *
 * Returns 0; ERR_INVALID if the end is not intact, there is no metadata, or at.index + 1 is below first_index;
 * ERR_LOCKED if the log is open; ERR_CORRUPT_DATA, ERR_DISK_FULL or ERR_IO. */
int wal_rebase(struct wal_salvage *salvage, const struct wal_rebase *rebase, char **reason);

/* --- an open log -------------------------------------------------------------------------------------------------- */

/* wal_rebase for an open WAL, on the thread that owns it. The hard state comes from memory, and only the entries after
 * the checkpoint are read. After a failure other than ERR_IO, the WAL remains usable. */
int wal_rebase_open(struct wal *w, const struct wal_rebase *rebase, char **reason);

struct wal_segment_file {
    char *path;
    uint64_t bytes; /* how much there is to check: the file's size, or the synced end of the last segment */
    bool last;      /* it was being written when it was listed */
    bool follows;   /* it continues the previous segment in the list */
};

/* Lists the segments, oldest first. Any thread. 0, ERR_IO, or ERR_CORRUPT_DATA if the last segment is missing. */
int wal_list_segments(struct wal *w, struct wal_segment_file **out, size_t *count, char **reason);
void wal_segment_files_free(struct wal_segment_file *segments, size_t count);

/* Verifies a listed segment. It opens the file through `fs` without flags, and reads forwards in chunks of about 1 MiB
 * that are not aligned. *crc carries the checksum from one segment to the next: pass 0 for the first one and after any
 * error. Any thread. Returns 0; ERR_CORRUPT_DATA, also for an unreadable block; ERR_ABSENT if the segment has been
 * released since; or ERR_IO for any other failure of `fs`, such as -ECANCELED. */
int wal_check_segment(const struct wal_fs *fs, const struct wal_segment_file *segment, uint32_t *crc, char **reason);

#endif
