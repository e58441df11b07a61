/* The documentation that is generated from the tables of flags and commands. No installed program links this code. */
#ifndef CMD_MAN_PAGES_H
#define CMD_MAN_PAGES_H

#include "base/cli/cli.h"

/* Each function appends a whole page to `out`. */
void pages_tool_manual(const struct cli_program *program, struct buffer *out); /* kedgectl(1) or kedgeutl(1) */
void pages_server_manual(struct buffer *out);                                  /* kedge(1) */
void pages_server_reference(struct buffer *out);                               /* docs/reference/kedge.md */

#endif
