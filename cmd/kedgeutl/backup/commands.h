/* backup list, verify, prune DESTINATION: these work on the backups directly, without a running cluster. */
#ifndef CMD_KEDGEUTL_BACKUP_COMMANDS_H
#define CMD_KEDGEUTL_BACKUP_COMMANDS_H

#include "base/cli/cli.h"

int commands_backup_list(struct cli_call *call);
int commands_backup_verify(struct cli_call *call);
int commands_backup_prune(struct cli_call *call);
extern const struct cli_flag commands_backup_list_flags[], commands_backup_verify_flags[],
    commands_backup_prune_flags[];
extern const char commands_backup_list_about[], commands_backup_verify_about[], commands_backup_prune_about[];

#endif
