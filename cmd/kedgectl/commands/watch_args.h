/* The arguments of watch: the key and range end, from arguments or environment variables, and the command after "--"
 * that runs for each event. The rules and error texts are etcdctl's (parseWatchArgs). */
#ifndef CMD_KEDGECTL_COMMANDS_WATCH_ARGS_H
#define CMD_KEDGECTL_COMMANDS_WATCH_ARGS_H

#include "base/cli/cli.h"

struct watch_args {
    struct bytes key;
    struct bytes range_end; /* data NULL = none */
    bool prefix, prev_kv, progress_notify;
    int64_t revision;
    char *const *command; /* NULL-terminated; NULL = none */
};

/* Parses the program's own command line. Returns 0, or prints an error and returns an exit status. */
int watch_args_of_call(struct cli_call *call, struct watch_args *out);
/* Parses a line of interactive mode, whose first word is "watch"; call->words has the same words as bytes. Returns NULL
 * or the error. On an error, *fatal says whether the program should exit. */
const char *watch_args_of_line(struct cli_call *call, int count, char **words, struct watch_args *out, bool *fatal);

#endif
