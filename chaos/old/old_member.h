/* Makes the files of a member whose cluster has run for years, with the server's own code. The cluster was restored with a
 * bumped revision. Its WAL begins at a late checkpoint, and its timeline has all the records that a member keeps. It has no
 * keys, so a test can treat it like a new cluster. Founders with the same config form one cluster, with the IDs that a
 * bootstrap would give them. */
#ifndef CHAOS_OLD_OLD_MEMBER_H
#define CHAOS_OLD_OLD_MEMBER_H

#include "raft/wal/wal.h"
#include "snapshot/restore/restore.h"

/* An old cluster starts just below this index, term and revision. */
#define OLD_BOUNDARY (UINT64_C(1) << 32)

struct old_counters {
    struct raft_position at; /* of the checkpoint, which is also the applied position */
    int64_t revision;        /* it is compacted too */
};

/* Counters that are so far below the boundary. */
struct old_counters old_counters_below(uint64_t entries, uint64_t terms, uint64_t revisions);

struct old_member {
    const char *name, *token;
    const struct snapshot_restore_member *members;
    size_t member_count;

    struct old_counters counters;
    int64_t now_s; /* the timeline ends before this Unix time */
    /* Each record of the timeline has one moment, as if the member had restarted after it. That makes starts cheap. */
    bool sparse_timeline;

    struct backend *backend; /* empty; it stays the caller's */
    struct wal_config wal;   /* no WAL exists yet */
    const char *data_dir;    /* on the WAL's file system; it gets member/snap */
};

/* Aborts on any error. */
void old_member_make(const struct old_member *config);
/* Durably creates member/snap below the data directory, unless it exists. Returns its path, which the caller frees. */
char *old_member_make_snap_dir(const struct wal_fs *fs, const char *data_dir);

#endif
