/* How a point in one lineage is reached: from which backup, and over which WAL segments. Works from the catalog; nothing
 * is read. backup_choose.h finds the lineage.
 *
 * A backup also has its own history since the last compaction. A point in that history is reached without the WAL, by
 * cutting the backup's store at a revision (kv/recovery/as_of_revision.h). */
#ifndef SNAPSHOT_BACKUP_BACKUP_PLAN_H
#define SNAPSHOT_BACKUP_BACKUP_PLAN_H

#include "snapshot/backup/backup_catalog.h"

/* At most one is set. None: the latest state. */
struct backup_restore_goal {
    int64_t revision;
    int64_t time_s; /* as it was when this second began */
    uint64_t index; /* after this entry of the log */
};

static inline bool backup_restore_goal_is_latest(struct backup_restore_goal aim)
{
    return aim.revision == 0 && aim.time_s == 0 && aim.index == 0;
}

/* How far the archive continues a backup without a gap. */
struct backup_reach {
    struct backup_point end;
    size_t count; /* of the segments that lead there */
};
/* segments (may be NULL) receives those segments; it has room for all of the lineage's. */
struct backup_reach backup_reach(const struct backup_lineage *lineage, const struct backup_manifest *backup,
                                 const struct backup_segment **segments);

/* Entries that are missing after a backup, although segments after them and before the next backup exist. Retention never
 * leaves that. Returns false if there are none. */
bool backup_missing_after(const struct backup_lineage *lineage, const struct backup_manifest *backup, uint64_t *first,
                          uint64_t *last);

/* Seconds that can all be restored, both ends included. */
struct backup_span {
    int64_t from_s, to_s;
};
/* Ascending, with a gap between each two. `out` has room for one span for each backup. */
size_t backup_spans(const struct backup_lineage *lineage, struct backup_span *out);

struct backup_plan {
    const struct backup_lineage *lineage;
    const struct backup_manifest *backup;
    const struct backup_segment **segments; /* in the arena; a replay stops at the aim, so it may not need all */
    size_t segment_count;
    struct backup_restore_goal aim;
    int64_t cut_revision; /* not 0: the point is in the backup's own history, at this revision */
    int64_t time_s;       /* of the state, unless segments are replayed; 0 = unknown */
    /* The result must not be later than this, or it is not in the history of the lineage that was asked for. 0 = any. */
    int64_t last_revision;
    bool allow_incomplete;
    const char *warning; /* what the result lacks, or may lack; NULL = nothing */
};

/* backup (may be NULL): the one to start from. allow_incomplete: the latest state may end at a gap.
 * Returns NULL, or why the point cannot be reached, with the nearest points that can. */
const char *backup_plan_make(struct arena *arena, const struct backup_lineage *lineage,
                             const struct backup_manifest *backup, struct backup_restore_goal aim,
                             bool allow_incomplete, struct backup_plan *out);

const char *backup_time_text(struct arena *arena, int64_t time_s); /* "2026-11-23T03:14:05Z" */

#endif
