/* Helpers shared by the help, manual page and Markdown generators: sorted flag lists and flag type names. */
#ifndef BASE_CLI_CLI_LIST_H
#define BASE_CLI_CLI_LIST_H

#include "base/cli/cli.h"

struct cli_flag_list {
    const struct cli_flag *flags[80];
    size_t count;
};

/* Adds the flags to the list, and sorts the list by name. */
void cli_list_add(struct cli_flag_list *list, const struct cli_flag *flags);
/* The command's own flags and those that it inherits from its parent. The list is empty if command is NULL. */
struct cli_flag_list cli_flags_of(const struct cli_program *program, const struct cli_command *command);
/* The type's name in the help, such as "string"; "" for a boolean flag. */
const char *cli_type_name(enum cli_type type);

#endif
