/* What a member remembers of its destination, so that it reads only what has changed: the last listing, and the text of
 * the manifests. The member's threads share one cache, and none holds its lock while it waits for the target.
 *
 * A remembered name can be stale, so code that deletes files lists all names again. It may use a remembered manifest,
 * because that listing shows whether the file has changed. */
#ifndef SNAPSHOT_BACKUP_BACKUP_CACHE_H
#define SNAPSHOT_BACKUP_BACKUP_CACHE_H

#include "snapshot/backup/backup_target.h"

struct backup_cache;
struct backup_cache *backup_cache_new(void);
void backup_cache_free(struct backup_cache *cache);

/* The lineage whose new WAL segments a listing must show. */
struct backup_follower {
    uint64_t cluster_id, lineage;
    int64_t fork_revision; /* none of its backups has a lower revision */
    bool hurried; /* writes wait for the caller, so it leaves the routine listing of a large destination to others */
};

/* Lists every file into the empty *out, and remembers the listing. For a hurried caller and a destination that may be
 * large, it may list only names, which it does not remember. Returns the target's error. */
int backup_cache_list_all(struct backup_cache *cache, struct backup_target *target,
                          const struct backup_follower *follower, struct backup_listing *out);

/* As backup_cache_list_all, but usually lists only the newest backups and the lineage's newest segments, and takes the
 * other names from the last listing. It lists everything if a file among those has vanished, and otherwise as often as
 * target->names_per_poll allows. */
int backup_cache_list_recent(struct backup_cache *cache, struct backup_target *target,
                             const struct backup_follower *follower, struct backup_listing *out);

/* Appends a manifest's text to *out. False if it is not known with this size and version. */
bool backup_cache_get(struct backup_cache *cache, const struct backup_item *item, struct buffer *out);
/* Copies the text. An empty text forgets the manifest. */
void backup_cache_put(struct backup_cache *cache, const struct backup_item *item, struct bytes text);

#endif
