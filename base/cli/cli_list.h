/* Helpers shared by the help, manual page and Markdown generators: sorted flag lists and flag type names. */
#ifndef BASE_CLI_CLI_LIST_H
#define BASE_CLI_CLI_LIST_H

#include "base/cli/cli.h"

struct cli_flag_list {
    const struct cli_flag *flags[80];
    size_t count;
};

/* Adds them, and sorts all by name. */
void cli_list_add(struct cli_flag_list *list, const struct cli_flag *flags);
/* The flags of a command and those that its parent passes on; NULL = none. */
struct cli_flag_list cli_flags_of(const struct cli_program *program, const struct cli_command *command);
/* "string", "" for a switch. */
const char *cli_type_name(enum cli_type type);

#endif
