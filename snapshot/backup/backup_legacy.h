/* Releases without lineages marked their files with the cluster ID alone, and that ID repeats after a restore. So their
 * lineages are inferred: within one history, a later backup is never behind an earlier file. A backup that is behind
 * starts a new lineage, and a restore then asks the user to choose. A wrong clock or a lagging member looks the same,
 * and asking is right for those too.
 *
 * If a cluster's files form one history, the lineage ID is the cluster ID, which an upgraded cluster names as its
 * parent. Otherwise each ID is derived from the name of the lineage's first backup. */
#ifndef SNAPSHOT_BACKUP_BACKUP_LEGACY_H
#define SNAPSHOT_BACKUP_BACKUP_LEGACY_H

#include "snapshot/backup/backup_segment.h"

/* Gives a lineage to every file that has none. The backups must be in the order of their names, which is by time. */
void backup_legacy_assign(struct backup_manifest *backups, size_t backup_count, struct backup_segment *segments,
                          size_t segment_count);

#endif
