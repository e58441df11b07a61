/* `snapshot status` and `snapshot restore`, which both kedgeutl and kedgectl offer. */
#ifndef CMD_SNAPSHOT_COMMANDS_H
#define CMD_SNAPSHOT_COMMANDS_H

#include "base/cli/cli.h"

/* snapshot status FILE: prints a summary of a snapshot. */
int commands_snapshot_status(struct cli_call *call);
extern const struct cli_flag commands_status_flags[];
/* snapshot restore FILE: creates a data directory from a backup. */
int commands_snapshot_restore(struct cli_call *call);
extern const struct cli_flag commands_restore_flags[];
extern const char commands_restore_about[];

#endif
