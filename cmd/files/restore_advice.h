/* Recommends a lineage to a command that must ask for one, and repeats the command with it. */
#ifndef CMD_FILES_RESTORE_ADVICE_H
#define CMD_FILES_RESTORE_ADVICE_H

#include "cmd/files/restore_point.h"

/* Returns lines to append to the error, each after a line break, or "" if no lineage can be recommended. The last
 * line is the command, quoted for a shell and without secrets. */
const char *restore_advice(struct cli_call *call, const struct restore_point *past);

#endif
