/* Downloads a remote file: s3://BUCKET/PREFIX/NAME or https:// (snapshot/s3/object_url.h). The whole file goes into
 * an unnamed temporary file in TMPDIR or /tmp, which allows random access. The call blocks until the download is
 * complete, so it is for the command-line tools. KEDGE_BACKUP_CREDENTIALS selects the credentials for s3://
 * (snapshot/s3/object_credentials.h). */
#ifndef SNAPSHOT_FETCH_H
#define SNAPSHOT_FETCH_H

#include "snapshot/stream/source.h"

/* Returns 0, ERR_ABSENT, ERR_INVALID (such as a bad URL) or another error. The caller frees *reason, the message. */
int snapshot_fetch(struct snapshot_file *file, const char *url, char **reason);

#endif
