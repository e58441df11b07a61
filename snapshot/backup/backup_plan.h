/* Plans how to reach a point in one lineage: which backup to start from, and which WAL segments to replay. It uses only
 * the catalog, and reads no file. backup_choose.h finds the lineage.
 *
 * A backup also holds the history since its last compaction. A point in that history needs no WAL: the restore drops
 * the later revisions (kv/recovery/as_of_revision.h). */
#ifndef SNAPSHOT_BACKUP_BACKUP_PLAN_H
#define SNAPSHOT_BACKUP_BACKUP_PLAN_H

#include "snapshot/backup/backup_catalog.h"

/* At most one field is set. If none is, the goal is the latest state. */
struct backup_restore_goal {
    int64_t revision;
    int64_t time_s; /* the state at the start of this second */
    uint64_t index; /* the state after this Raft entry */
};

static inline bool backup_restore_goal_is_latest(struct backup_restore_goal aim)
{
    return aim.revision == 0 && aim.time_s == 0 && aim.index == 0;
}

/* An inclusive range of seconds that can all be restored. */
struct backup_span {
    int64_t from_s, to_s;
};
/* Stores the lineage's disjoint spans in ascending order, and returns their number. `out` needs one span per backup. */
size_t backup_spans(const struct backup_lineage *lineage, struct backup_span *out);
/* Sorts the spans and joins those that touch, in place. Returns how many remain. */
size_t backup_spans_join(struct backup_span *spans, size_t count);

struct backup_plan {
    const struct backup_lineage *lineage;
    const struct backup_manifest *backup;
    const struct backup_segment *const *segments; /* in the catalog; the replay may reach `aim` before the last one */
    size_t segment_count;
    struct backup_restore_goal aim;
    int64_t cut_revision; /* not 0: the point is in the backup's own history, at this revision */
    int64_t time_s;       /* the time of the restored state, unless segments are replayed; 0 = unknown */
    /* The requested lineage forked at this revision, so the result must not be later. 0 = no limit. */
    int64_t last_revision;
    bool allow_incomplete;
    const char *warning;      /* what the result lacks, or may lack; NULL = nothing */
    const char *time_warning; /* the result may be older than the requested time; NULL = it is not */
    bool chosen_by_time;      /* see backup_request.read_only */
    bool needs_lineage;       /* backup_choose failed because several lineages fit the request */
};

/* backup (may be NULL): the one to start from. allow_incomplete: the latest state may end at a gap.
 * Returns NULL, or why the point cannot be reached, with the nearest points that can. */
const char *backup_plan_make(struct arena *arena, const struct backup_lineage *lineage,
                             const struct backup_manifest *backup, struct backup_restore_goal aim,
                             bool allow_incomplete, struct backup_plan *out);

/* The warning for a restore to aim_s that has all writes only up to complete_s. NULL if complete_s is not earlier. */
const char *backup_time_warning(struct arena *arena, int64_t aim_s, int64_t complete_s);
/* The time up to which a backup, cut at aim_s (backup_manifest_revision_at), has all writes. */
int64_t backup_cut_complete_s(const struct backup_manifest *backup, int64_t aim_s);

const char *backup_time_text(struct arena *arena, int64_t time_s); /* "2026-11-23T03:14:05Z" */

#endif
