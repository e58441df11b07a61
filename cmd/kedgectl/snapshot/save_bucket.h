/* snapshot save s3://BUCKET/PREFIX/NAME: streams the snapshot to the bucket and writes nothing on this machine.
 *
 * An upload can be read only once it is complete, and completing it replaces the object of that name. So if NAME may exist,
 * each part is also uploaded to NAME.part. That copy is completed and verified first, and NAME is replaced only then.
 *
 * KEDGE_BACKUP_CREDENTIALS selects the credentials (snapshot/s3/object_credentials.h). */
#ifndef CMD_KEDGECTL_SNAPSHOT_SAVE_BUCKET_H
#define CMD_KEDGECTL_SNAPSHOT_SAVE_BUCKET_H

#include "base/arena.h"
#include "snapshot/backup/backup_target.h"

struct save_bucket {
    struct arena *arena;
    struct backup_target *target; /* NULL once committed or discarded */
    struct backup_target *copy;   /* writes NAME.part; NULL = there is no copy */
};

/* These functions return NULL, or an error message in the arena. After an error, call save_bucket_discard. */
const char *save_bucket_open(struct save_bucket *b, struct arena *arena, const char *url);
const char *save_bucket_write(struct save_bucket *b, struct bytes data);
/* Call after the last write. Opens the upload for reading, as *out. */
const char *save_bucket_read(struct save_bucket *b, struct snapshot_source **out);
void save_bucket_read_end(struct save_bucket *b, struct snapshot_source *source);
const char *save_bucket_commit(struct save_bucket *b);
void save_bucket_discard(struct save_bucket *b); /* does nothing after a commit or a discard */

#endif
