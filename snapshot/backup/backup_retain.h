/* Removing backups and their WAL segments. Each function touches one lineage only, and only files that are proven to be
 * its own. A file that cannot be removed does not stop the removal of others. They return 0 or the target's first error:
 * ERR_PERMISSION_DENIED means that the destination keeps a file, because it is locked or the caller may not delete. */
#ifndef SNAPSHOT_BACKUP_BACKUP_RETAIN_H
#define SNAPSHOT_BACKUP_BACKUP_RETAIN_H

#include "snapshot/backup/backup_catalog.h"
#include "snapshot/backup/backup_policy.h"

struct backup_removal {
    bool dry_run;
    void (*removed)(struct backup_removal *removal, const char *name); /* may be NULL */
    size_t backups, segments;                                          /* results: how many were removed */
};

/* Removes the backups that the policy does not keep; a segment goes with the backup that it follows. Also removes
 * the lineage's unfinished backups that are more than a day older than now_s. */
int backup_retain(struct backup_store *store, const struct backup_catalog *catalog,
                  const struct backup_lineage *lineage, const struct backup_policy *keep, int64_t now_s,
                  struct backup_removal *removal);

/* Removes everything of the lineage. */
int backup_remove_lineage(struct backup_store *store, const struct backup_catalog *catalog,
                          const struct backup_lineage *lineage, struct backup_removal *removal);

/* Whether one of catalog->orphans is proven to belong to the lineage (backup_claim.h). */
bool backup_owns_orphan(const struct backup_catalog *catalog, const struct backup_lineage *lineage, const char *name);

#endif
