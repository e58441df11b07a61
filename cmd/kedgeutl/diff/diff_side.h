/* One side of kedgeutl diff: the keys that existed at one revision, in a backup or on a server. Values are compared
 * by hash, and are kept in memory only if they will be printed. */
#ifndef CMD_KEDGEUTL_DIFF_DIFF_SIDE_H
#define CMD_KEDGEUTL_DIFF_DIFF_SIDE_H

#include "base/cli/cli.h"
#include "base/containers/keymap.h"

struct diff_key {
    struct keymap_node node;
    struct bytes key, value; /* value: only if requested */
    uint64_t hash[2];        /* hash128 of the value */
    int64_t created, changed, version;
    int64_t deleted; /* revision of its deletion; 0 = the key exists */
    int64_t time_s;  /* time of the last change, from a server; 0 = unknown */
};

struct backup_manifest;

struct diff_side {
    int64_t revision;
    const struct backup_manifest *note; /* a backup's manifest, which maps revisions to times; may be NULL */
    struct diff_key **keys;             /* sorted by name: live keys, and deleted ones if the history has them */
    size_t count;
};

/* what: a snapshot file or backup destination, with an optional "@REVISION" or "@TIME"; or "http://host:port", with an
 * optional "@REVISION". prefix: only keys with this prefix. Allocates from the call's arena. Returns CLI_OK, or prints
 * an error and returns an exit status. */
int diff_side_read(struct cli_call *call, const char *what, struct bytes prefix, bool values, struct diff_side *out);

/* Returns the Unix time of the key's last change, or 0 if it is unknown. */
int64_t diff_side_time(const struct diff_side *side, const struct diff_key *key);

/* diff_server.c */
int diff_server_read(struct cli_call *call, const char *url, int64_t revision, struct bytes prefix, bool values,
                     struct diff_side *out);
void diff_side_add(struct cli_call *call, struct diff_side *side, struct diff_key *key);

#endif
