/* restore [SOURCE], recover: replace the cluster of a configuration file, from a backup or from this member's data. */
#ifndef CMD_KEDGEUTL_RESTORE_RECOVER_COMMANDS_H
#define CMD_KEDGEUTL_RESTORE_RECOVER_COMMANDS_H

#include "base/cli/cli.h"

int commands_cluster_restore(struct cli_call *call);
int commands_cluster_recover(struct cli_call *call);
extern const struct cli_flag commands_cluster_restore_flags[], commands_cluster_recover_flags[];
extern const char commands_cluster_restore_about[], commands_cluster_recover_about[];

#endif
