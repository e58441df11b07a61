/* Helpers that kedgeutl's commands share, such as parsing the output format. */
#ifndef CMD_FILES_FORMATS_H
#define CMD_FILES_FORMATS_H

#include "base/cli/cli.h"
#include "cmd/common/output/printer.h"
#include "cmd/common/output/table.h"

/* Parses --write-out, allowing all formats but protobuf. Returns CLI_OK, or an exit status after an error. */
int formats_find(struct cli_call *call, enum print_format *format);
/* Returns Go's text for an errno, such as "no such file or directory", in the call's arena. */
const char *formats_errno(struct cli_call *call, int error_number);
/* Prints a table to stdout, in the simple or the table format. */
void formats_print(const struct table *table, enum print_format format);

#endif
