/* How a member copies its log into the destination, segment by segment (snapshot/backup/backup_segment.h). It continues
 * where its lineage's archive ends, so a different member can do it each time.
 *
 * One thread, which may wait for the target. */
#ifndef SNAPSHOT_BACKUP_BACKUP_ARCHIVE_H
#define SNAPSHOT_BACKUP_BACKUP_ARCHIVE_H

#include "raft/wal/wal_excerpt.h"
#include "snapshot/backup/backup_catalog.h"

/* Why the lineage needs a new full backup. */
enum backup_need {
    BACKUP_NEED_NONE,
    BACKUP_NEED_FIRST,    /* it has none that the archive could continue */
    BACKUP_NEED_GAP,      /* entries after the newest one are missing from the archive */
    BACKUP_NEED_DIVERGED, /* the destination has another history under this lineage; nothing may be added to it */
};

struct backup_archive {
    struct backup_store *store; /* set by the caller, with these: */
    struct wal *wal;
    uint64_t member_id, cluster_id, lineage;

    /* Where the archive ends: set by backup_archive_find_end, advanced by backup_archive_write. */
    struct raft_position last; /* term 0 = unknown */
    int64_t revision, time_s;
    uint32_t proof;

    /* Set by both. After a gap, the archive continues with the next entries that are written. */
    enum backup_need need;
    uint64_t gap_after; /* the last entry before the gap */
    char why[256];

    char damage[256]; /* set by backup_archive_write if the WAL is corrupt or unreadable; the caller empties it */

    uint64_t written; /* segments so far */

    /* private */
    struct backup_moment skipped; /* the last gap that this member left ends here */
    struct wal_excerpt excerpt;   /* its memory is reused while much is written */
    struct buffer packed;
};
void backup_archive_free(struct backup_archive *a); /* leaves it valid */

/* This member's entries are committed up to `committed`. Later ones may still be replaced, so they prove no divergence. */
int backup_archive_find_end(struct backup_archive *a, uint64_t committed);

/* Writes one segment: up to the last of these moments, which ascend from a->time_s, or as far as a segment has room. Their
 * entries are committed, and durable in this member's log. Returns 0, also if there was nothing to write or `need` was
 * set; or the error of the target or the log, with store->reason. */
int backup_archive_write(struct backup_archive *a, const struct backup_moment *moments, size_t count);

#endif
