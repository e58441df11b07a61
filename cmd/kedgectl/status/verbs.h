/* The status and top commands. */
#ifndef CMD_KEDGECTL_STATUS_VERBS_H
#define CMD_KEDGECTL_STATUS_VERBS_H

#include "base/cli/cli.h"

cli_run verb_status, verb_top;
extern const char status_about[], top_about[];
extern const struct cli_flag status_flags[];

#endif
