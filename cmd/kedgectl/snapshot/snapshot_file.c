/* The snapshot status and snapshot restore commands, which run kedgeutl's code. etcdctl had them until 3.5, and many
 * guides still use them. */
#include "cmd/kedgectl/snapshot/verbs.h"
#include "cmd/snapshot/commands.h"
#include <stdio.h>

int verb_snapshot_status(struct cli_call *call)
{
    cli_take_variables(call, NULL);
    return commands_snapshot_status(call);
}

/* etcdctl 3.7 lacks this command and prints the help of "snapshot". Without any flag, kedgectl does the same, because
 * the user may be exploring and would not expect a new directory. */
static bool is_bare(const struct cli_call *call)
{
    for (const struct cli_flag *flag = commands_restore_flags; flag->name != NULL; flag++) {
        if (cli_given(call, flag->name)) {
            return false;
        }
    }
    return true;
}

int verb_snapshot_restore(struct cli_call *call)
{
    if (is_bare(call)) {
        struct buffer help = {0};
        cli_print_help(call->program, cli_find(call->program, "snapshot"), &help);
        fwrite(help.data, 1, help.len, stdout);
        buffer_free(&help);
        return CLI_OK;
    }
    cli_take_variables(call, NULL);
    return commands_snapshot_restore(call);
}
