/* The snapshot commands. */
#ifndef CMD_KEDGECTL_SNAPSHOT_VERBS_H
#define CMD_KEDGECTL_SNAPSHOT_VERBS_H

#include "base/cli/cli.h"

cli_run verb_snapshot_save, verb_snapshot_status, verb_snapshot_restore;

#endif
