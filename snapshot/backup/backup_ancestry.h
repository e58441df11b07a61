/* How the lineages of a destination descend from each other, and whether one has taken over from another. */
#ifndef SNAPSHOT_BACKUP_BACKUP_ANCESTRY_H
#define SNAPSHOT_BACKUP_BACKUP_ANCESTRY_H

#include "snapshot/backup/backup_plan.h"

/* Returns the parent only if this lineage is known to continue its history; otherwise NULL. */
const struct backup_lineage *backup_parent_of(const struct backup_catalog *catalog,
                                              const struct backup_lineage *lineage);
const struct backup_lineage *backup_root_of(const struct backup_catalog *catalog, const struct backup_lineage *lineage);
/* A lineage descends from itself too. */
bool backup_descends_from(const struct backup_catalog *catalog, const struct backup_lineage *lineage,
                          const struct backup_lineage *ancestor);
/* True if the two have the same cluster id or a common ancestor. */
bool backup_are_related(const struct backup_catalog *catalog, const struct backup_lineage *a,
                        const struct backup_lineage *b);

/* Whether the child has the parent's cluster ID, or one of its peer URLs. A drill runs elsewhere. */
bool backup_took_place_of(const struct backup_lineage *child, const struct backup_lineage *parent);
/* Whether the child has all of the parent's peer URLs, or one of them and its cluster ID. The ID alone may be a copy's
 * on other hosts. One URL alone may be that of a member which the parent has removed since its last backup. */
bool backup_took_hosts_of(const struct backup_lineage *child, const struct backup_lineage *parent);
/* Whether the child took the parent's place, and the parent has written nothing to the destination since the child
 * took its first backup. The child may have left out the parent's last revisions, as a point-in-time restore does. */
bool backup_follows(const struct backup_lineage *child, const struct backup_lineage *parent);
/* Like backup_follows, but the parent has no revisions after the fork. --force-new-cluster is exempt: it drops those
 * on purpose, and the restore warns of that. */
bool backup_replaces(const struct backup_lineage *child, const struct backup_lineage *parent,
                     struct backup_restore_goal aim);

#endif
