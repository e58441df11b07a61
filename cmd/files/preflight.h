/* Predicts what the server would find if it took over an etcd member, with the server's own code. Changes nothing.
 * `kedgectl migrate check` uses it. All results are in the arena. */
#ifndef CMD_FILES_PREFLIGHT_H
#define CMD_FILES_PREFLIGHT_H

#include "base/arena.h"

struct preflight_flags {
    const char **refusals; /* the server's error for each setting that it would refuse */
    size_t refusal_count;
    const char *unread_file; /* a --config-file that was not read; otherwise NULL */
};

/* argv[0] is the program. `local`: the member runs on this machine, so its configuration file can be read. */
void preflight_flags(struct arena *arena, int argc, char **argv, bool local, struct preflight_flags *out);

struct preflight_directory {
    uint64_t member_id;
    uint64_t free_bytes;   /* on the file system of the database */
    const char *v2_keys;   /* a summary; NULL if none were found */
    const char *v2_unread; /* why some v2 keys may have been missed; otherwise NULL */
};

/* wal_dir: "" for the default. Returns NULL or the error. */
const char *preflight_directory(struct arena *arena, const char *data_dir, const char *wal_dir,
                                struct preflight_directory *out);

#endif
