/* Access to the database in the data directory of a stopped member. */
#ifndef CMD_KEDGEUTL_DATA_H
#define CMD_KEDGEUTL_DATA_H

#include "base/cli/cli.h"
#include "kv/backend/backend.h"

/* DIR/member/snap/db. In the call's arena. */
const char *data_backend_path(struct cli_call *call, const char *data_dir);
/* The same, or the member's own database next to it if that file is kept for etcd (server/migrate/etcd_readable.h). */
const char *data_backend_in_use(struct cli_call *call, const char *data_dir);
/* The same, for the path of the file `db`. */
const char *data_own_backend(struct arena *arena, const char *db);
/* Whether the file is in etcd's format. */
bool data_is_bbolt(const char *path);
/* Opens it for this process alone, and waits for it as long as --timeout says (0: for ever). CLI_OK, or the exit status
 * after a message. */
int data_open(struct cli_call *call, const char *path, struct backend **out);

#endif
