/* Access to the database in the data directory of a stopped member. */
#ifndef CMD_FILES_DATA_H
#define CMD_FILES_DATA_H

#include "base/cli/cli.h"
#include "kv/backend/backend.h"

/* Returns DIR/member/snap/db, in the call's arena. */
const char *data_backend_path(struct cli_call *call, const char *data_dir);
/* Like data_backend_path, but returns kedge's own file if `db` is etcd's copy (server/migrate/etcd_readable.h). */
const char *data_backend_in_use(struct cli_call *call, const char *data_dir);
/* Like data_backend_in_use, but takes the path of the file `db`. */
const char *data_own_backend(struct arena *arena, const char *db);
/* Whether the file is in etcd's format. */
bool data_is_bbolt(const char *path);
/* Opens the database exclusively, waiting up to --timeout (0 = forever) for its lock. Returns CLI_OK, or prints an
 * error and returns an exit status. */
int data_open(struct cli_call *call, const char *path, struct backend **out);

#endif
