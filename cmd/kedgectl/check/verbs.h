/* The check commands. */
#ifndef CMD_KEDGECTL_CHECK_VERBS_H
#define CMD_KEDGECTL_CHECK_VERBS_H

#include "base/cli/cli.h"

cli_run verb_check_perf, verb_check_datascale, verb_check_kubernetes;

#endif
