/* The snapshot commands. */
#ifndef CMD_KEDGECTL_SNAPSHOT_VERBS_H
#define CMD_KEDGECTL_SNAPSHOT_VERBS_H

#include "base/cli/cli.h"

extern const char snapshot_save_about[];
extern const struct cli_flag snapshot_save_flags[];

cli_run verb_snapshot_save, verb_snapshot_status, verb_snapshot_restore;

#endif
