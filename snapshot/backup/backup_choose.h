/* Chooses the lineage of a destination that a restore uses. The choice follows the ancestry if that leaves one
 * candidate. Otherwise it fails and lists the lineages: a wrong guess would look like a successful restore.
 *
 * The lineages that nothing has replaced (see backup_replaces) are the heads. A point before a head started belongs
 * to its ancestors, so several heads can still agree on one lineage. */
#ifndef SNAPSHOT_BACKUP_BACKUP_CHOOSE_H
#define SNAPSHOT_BACKUP_BACKUP_CHOOSE_H

#include "snapshot/backup/backup_plan.h"

struct backup_request {
    struct backup_restore_goal aim;
    uint64_t lineage;      /* 0 = follow the ancestry */
    const char *backup;    /* the name of the backup to start from; NULL = the best one */
    bool allow_incomplete; /* continue despite unreadable manifests, and stop at a gap or a corrupt segment */
    /* The caller replaces no data. If the ancestry is ambiguous and only one lineage covers the time, it gets that
     * one with a warning. A restore must not: that lineage may be a drill, while production's archive lags. */
    bool read_only;
};

/* Returns NULL, or why the choice failed. The plan points into the catalog. */
const char *backup_choose(struct arena *arena, const struct backup_catalog *catalog,
                          const struct backup_request *request, struct backup_plan *out);

/* Returns the ID of the lineage to recommend if backup_choose asks for one, and sets *advice to sentences that name it
 * and say why. Returns 0 unless the lineages form one chain, in which each took its parent's place and the parent
 * stopped. A time or a revision must also belong to only one of them. */
uint64_t backup_recommend(struct arena *arena, const struct backup_catalog *catalog, struct backup_restore_goal aim,
                          const char **advice);

/* The lineage that has replaced this one; NULL = it is a head. */
const struct backup_lineage *backup_successor(const struct backup_catalog *catalog,
                                              const struct backup_lineage *lineage);

/* The lineage of the latest restore from `lineage` that ended before `revision` and took its place; NULL if there is none,
 * or if `lineage` is NULL. */
const struct backup_lineage *backup_restore_that_left_out(const struct backup_catalog *catalog,
                                                          const struct backup_lineage *lineage, int64_t revision);

/* The times that the WAL archive can restore, of a lineage and of its ancestors until their children started. Sets *out
 * to disjoint spans in ascending order, in the arena, and returns their number. */
size_t backup_archived_spans(struct arena *arena, const struct backup_catalog *catalog,
                             const struct backup_lineage *lineage, struct backup_span **out);

/* Describes a lineage's origin, such as "restore from 1f0c… at revision 7". */
const char *backup_origin_text(struct arena *arena, const struct backup_lineage *lineage);
/* One indented line for each lineage, each after a line break. */
const char *backup_choices_text(struct arena *arena, const struct backup_catalog *catalog);
const char *backup_no_such_lineage(struct arena *arena, const struct backup_catalog *catalog, uint64_t id);

/* The amount that --bump-revision=auto adds to `revision`. It is a multiple of `step`, and puts the result at least
 * half a step above every revision of the related lineages, which clients may have seen after an earlier restore. */
uint64_t backup_bump(const struct backup_catalog *catalog, const struct backup_lineage *lineage, int64_t revision,
                     uint64_t step);

#endif
