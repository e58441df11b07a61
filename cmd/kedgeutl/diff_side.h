/* One side of kedgeutl diff: the keys that existed at one revision, in a backup or on a server. Values are compared
 * by hash, and are kept in memory only if they will be printed. */
#ifndef CMD_KEDGEUTL_DIFF_SIDE_H
#define CMD_KEDGEUTL_DIFF_SIDE_H

#include "base/cli/cli.h"
#include "base/containers/keymap.h"
#include "kv/mvcc/row.h"
#include "kv/recovery/validate.h"

struct diff_key {
    struct keymap_node node;
    struct bytes key, value; /* value: only if it was asked for */
    uint64_t hash[2];        /* hash128's of the value */
    int64_t created, changed, version;
    int64_t deleted; /* it does not live: the revision at which it went */
    int64_t time_s;  /* of a server's: when its last change was; 0 = not known */
};

struct backup_manifest;
struct restore_point;

struct diff_side {
    int64_t revision;
    const struct backup_manifest *note; /* of a backup: when was what; NULL = not known */
    struct diff_key **keys;             /* sorted by name: live keys, and deleted ones if the history has them */
    size_t count;
};

/* what: a snapshot file or backup destination, with an optional "@REVISION" or "@TIME"; or "http://host:port", with
 * an optional "@REVISION". prefix: only keys with this prefix. Allocates from the call's arena. CLI_OK, or the exit
 * status after a message. */
int diff_side_read(struct cli_call *call, const char *what, struct bytes prefix, bool values, struct diff_side *out);

/* When its last change was: seconds since 1970, 0 = not known. */
int64_t diff_side_time(const struct diff_side *side, const struct diff_key *key);

/* Calls `visit` for each change in a backup, oldest first, up to past->at_revision. The caller checks in *facts that the
 * backup has that revision. CLI_OK, or the exit status after a message. */
typedef void diff_side_visitor(void *arg, int64_t revision, bool tombstone, const struct row_fields *row);
int diff_side_scan(struct cli_call *call, const struct restore_point *past, diff_side_visitor *visit, void *arg,
                   struct kv_validation_facts *facts);

/* diff_server.c */
int diff_server_read(struct cli_call *call, const char *url, int64_t revision, struct bytes prefix, bool values,
                     struct diff_side *out);
void diff_side_add(struct cli_call *call, struct diff_side *side, struct diff_key *key);

#endif
