/* Which lineages `backup prune` may remove without --force. docs/reference/lineages.md states the rule. */
#ifndef SNAPSHOT_BACKUP_BACKUP_CURRENT_H
#define SNAPSHOT_BACKUP_BACKUP_CURRENT_H

#include "snapshot/backup/backup_catalog.h"

/* The latest lineage that has a good backup, and that took over this one's hosts with related data; NULL = none. */
const struct backup_lineage *backup_outlived_by(const struct backup_catalog *catalog,
                                                const struct backup_lineage *lineage);
/* Whether the lineage may be a running cluster's: it was the last to take over, or no related lineage has outlived it. */
bool backup_is_current(const struct backup_catalog *catalog, const struct backup_lineage *lineage);

#endif
