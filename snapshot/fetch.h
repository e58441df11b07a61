/* A file that lies elsewhere: s3://BUCKET/FOLDER/NAME, or https:// (snapshot/s3/object_url.h). All of it is fetched into a
 * file without a name, in TMPDIR or /tmp, and can then be read here and there. For tools: it blocks until all of it is there.
 * Credentials for s3:// are where KEDGE_BACKUP_CREDENTIALS says (snapshot/s3/object_credentials.h). */
#ifndef SNAPSHOT_FETCH_H
#define SNAPSHOT_FETCH_H

#include "snapshot/stream/source.h"

/* 0, ERR_ABSENT, ERR_INVALID (no such URL), or another error; then *reason, which the caller frees, says what is wrong. */
int snapshot_fetch(struct snapshot_file *file, const char *url, char **reason);

#endif
