/* diff FROM TO: prints what changed between two points in time. */
#ifndef CMD_KEDGEUTL_DIFF_COMMANDS_H
#define CMD_KEDGEUTL_DIFF_COMMANDS_H

#include "base/cli/cli.h"

int commands_diff(struct cli_call *call);
extern const struct cli_flag commands_diff_flags[];
extern const char commands_diff_about[];

#endif
