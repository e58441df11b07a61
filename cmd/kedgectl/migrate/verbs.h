/* The migrate commands. */
#ifndef CMD_KEDGECTL_MIGRATE_VERBS_H
#define CMD_KEDGECTL_MIGRATE_VERBS_H

#include "base/cli/cli.h"

cli_run verb_migrate_check, verb_migrate_finish;
extern const char migrate_check_about[], migrate_finish_about[];
extern const struct cli_flag migrate_check_flags[];

#endif
