/* A backup destination that a tool reads: a directory, or a prefix in a bucket ("s3://BUCKET/PREFIX?region=…"). */
#ifndef CMD_FILES_DESTINATION_H
#define CMD_FILES_DESTINATION_H

#include "base/cli/cli.h"
#include "snapshot/backup/backup_choose.h"

#define LINEAGE_FLAG                                                                                                   \
    {                                                                                                                  \
        "lineage", 0, CLI_STRING, "", NULL, false, "the lineage to use, as `kedgeutl backup list` shows it"            \
    }

struct destination {
    struct backup_store store;
    struct backup_catalog catalog;
    int error; /* from reading the catalog */
};

/* Both return NULL or the error. Call destination_close in either case. */
const char *destination_connect(struct arena *arena, const char *where, struct destination *out);
const char *destination_open(struct arena *arena, const char *where,
                             struct destination *out); /* reads the catalog too */
void destination_close(struct destination *destination);

/* Parses --lineage; *id is 0 if it is absent. Returns CLI_OK, or prints an error and returns an exit status. */
int destination_lineage_flag(struct cli_call *call, uint64_t *id);

/* Runs a `kedgeutl backup` command on the destination in its argument. only: the lineage of --lineage, or NULL. An
 * unreadable manifest is reported, and makes the exit status 1. */
int destination_command(struct cli_call *call, int (*run)(struct cli_call *call, struct destination *destination,
                                                          const struct backup_lineage *only, bool json));

const char *destination_path(struct arena *arena, const char *where, const char *name);
/* Splits a file's path into its destination, which is returned, and *name. */
const char *destination_of(struct arena *arena, const char *path, const char **name);

/* Formats a count: "1 backup", "2 backups". */
const char *destination_count(struct arena *arena, size_t count, const char *noun);

#endif
