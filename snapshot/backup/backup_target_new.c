/* Creates the directory or bucket target that a destination names. */
#include "snapshot/backup/backup_target.h"

#include "snapshot/s3/object_url.h"

struct backup_target *backup_target_new(const char *where, const char *credentials)
{
    return object_url_is_remote(where) ? backup_bucket_new(where, credentials) : backup_directory_new(where);
}
