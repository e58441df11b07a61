/* How far the WAL archive continues each backup of a lineage. The catalog works this out for all backups in one pass,
 * because a lineage can have thousands of backups and a hundred times as many segments. */
#ifndef SNAPSHOT_BACKUP_BACKUP_REACH_H
#define SNAPSHOT_BACKUP_BACKUP_REACH_H

#include "snapshot/backup/backup_segment.h"

struct backup_reach {
    struct backup_point end;                      /* the last point before a gap, or the end of the archive */
    const struct backup_segment *const *segments; /* those to replay up to `end` */
    size_t count;
    /* The entries of a gap between this backup and the next one, which retention never causes. 0 = there is none. */
    uint64_t missing_first, missing_last;
};

/* Returns one reach for each backup, in the arena. The backups are newest first, and the segments are sorted by their
 * first entry. The result points to the segments. */
const struct backup_reach *backup_reach_all(struct arena *arena, const struct backup_manifest *backups,
                                            size_t backup_count, const struct backup_segment *segments,
                                            size_t segment_count);

#endif
