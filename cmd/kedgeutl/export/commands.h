/* export DATA-DIR OUTPUT-DIR: converts a member's data directory to etcd's format. Exit statuses as for `check`. */
#ifndef CMD_KEDGEUTL_EXPORT_COMMANDS_H
#define CMD_KEDGEUTL_EXPORT_COMMANDS_H

#include "base/cli/cli.h"

int commands_export(struct cli_call *call);

#endif
