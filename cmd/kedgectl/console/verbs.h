/* The console command. */
#ifndef CMD_KEDGECTL_CONSOLE_VERBS_H
#define CMD_KEDGECTL_CONSOLE_VERBS_H

#include "base/cli/cli.h"

cli_run verb_console;
extern const char console_about[];
extern const struct cli_flag console_flags[];

#endif
