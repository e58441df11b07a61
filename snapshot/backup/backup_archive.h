/* Archives a member's WAL to the backup destination, one segment at a time (snapshot/backup/backup_segment.h). It
 * continues where the lineage's archive ends, so any member can take over.
 *
 * Use it from one thread, which may block on the target. */
#ifndef SNAPSHOT_BACKUP_BACKUP_ARCHIVE_H
#define SNAPSHOT_BACKUP_BACKUP_ARCHIVE_H

#include "raft/wal/wal_excerpt.h"
#include "snapshot/backup/backup_catalog.h"

/* Why the lineage needs a new full backup. */
enum backup_need {
    BACKUP_NEED_NONE,
    BACKUP_NEED_FIRST,    /* there is no good backup for the archive to continue */
    BACKUP_NEED_GAP,      /* entries after the newest backup are missing from the archive */
    BACKUP_NEED_DIVERGED, /* the destination has another history under this lineage; nothing may be added to it */
};

struct backup_archive {
    struct backup_store *store; /* the caller sets the fields from here to `lineage` */
    struct wal *wal;
    int64_t fork_revision; /* of the lineage */
    uint64_t member_id, cluster_id, lineage;

    /* Where the archive ends: set by backup_archive_find_end, advanced by backup_archive_write. */
    struct raft_position last; /* term 0 = unknown */
    int64_t revision, time_s;
    uint32_t proof;

    /* Set by both of those functions. After a gap, the archive continues with the next entries that are written. */
    enum backup_need need;
    uint64_t gap_after; /* the last entry before the gap */
    char why[256];

    char damage[256]; /* set by backup_archive_write if the WAL is corrupt or unreadable; the caller clears it */

    uint64_t written; /* segments so far */

    /* private */
    struct backup_moment skipped; /* the end of the last gap that this member had to skip */
    struct wal_excerpt excerpt;   /* its buffer is reused while the write rate is high */
};
void backup_archive_free(struct backup_archive *a); /* frees the buffer; `a` remains usable */

/* Finds where the archive ends, and sets `need`. Entries above `committed` may still be replaced, so they cannot prove
 * divergence. */
int backup_archive_find_end(struct backup_archive *a, uint64_t committed);

/* Archives one segment, up to the last of `moments` or the segment size limit. The moments ascend from a->time_s, and
 * their entries are committed and durable in this member's WAL. Returns 0, also if there was nothing to write or `need`
 * was set; or the error of the target or the WAL, with store->reason. */
int backup_archive_write(struct backup_archive *a, const struct backup_moment *moments, size_t count);

#endif
