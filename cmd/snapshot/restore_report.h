/* The summary that `snapshot restore` prints: where the data came from, and the commands that give the other members
 * exactly the same data. */
#ifndef CMD_SNAPSHOT_RESTORE_REPORT_H
#define CMD_SNAPSHOT_RESTORE_REPORT_H

#include "cmd/files/restore_point.h"
#include "snapshot/restore/restore.h"

/* Prints to standard error, because etcdutl prints nothing on standard output. */
void restore_report(struct cli_call *call, const struct snapshot_restore_config *config,
                    const struct restore_point *past, const struct snapshot_restore_result *result);

#endif
