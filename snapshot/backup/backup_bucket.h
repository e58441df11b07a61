/* What `snapshot save` needs beyond backup_target_ops: it may replace an object, and a user waits for it. */
#ifndef SNAPSHOT_BACKUP_BACKUP_BUCKET_H
#define SNAPSHOT_BACKUP_BACKUP_BUCKET_H

#include "snapshot/backup/backup_target.h"

/* As backup_bucket_new, but fails sooner if the server has never responded. */
struct backup_target *backup_bucket_new_interactive(const char *url, const char *credentials);

/* As ops->begin, but the name may be taken: ops->finish then replaces that object atomically, and ops->abort never
 * deletes it. *is_new: the server confirmed that no object has this name. */
int backup_bucket_begin_replacing(struct backup_target *target, const char *name, bool *is_new);

/* As ops->begin, for an object that is never committed: it replaces a leftover of that name, and ops->abort deletes it. */
int backup_bucket_begin_temporary(struct backup_target *target, const char *name);

#endif
