/* The past of Kubernetes' keys, from the server's history or from a backup, beside what the cluster has now.
 * Functions that return int follow undelete.h. */
#ifndef CMD_KEDGECTL_UNDELETE_OBJECTS_SOURCE_H
#define CMD_KEDGECTL_UNDELETE_OBJECTS_SOURCE_H

#include "base/containers/keymap.h"
#include "cmd/common/kubernetes/decode.h"
#include "cmd/kedgectl/undelete/objects/resource.h"
#include "cmd/kedgectl/undelete/undelete.h"

struct source_version {
    int64_t revision, created; /* created 0 = the key does not exist */
    struct bytes value;
    struct source_version *older;
};

struct source_key {
    struct keymap_node node;
    struct source_key *next;
    struct bytes key;
    struct object_id id;
    int64_t previous_deletion, last_deletion; /* in the source; 0 = none */
    struct source_version *versions;          /* of a backup, newest first */
    struct source_version past, live;         /* at u->revision, and now; values only after source_load */
    bool wanted, loaded;
};

struct object_source {
    struct undelete *u;
    struct object_id focus; /* the namespace and the name that the user gave */
    bool is_backup;
    bool offline;           /* the cluster cannot be reached, which only a backup allows */
    int64_t now;            /* the cluster's revision */
    int64_t compacted, end; /* the revisions that the source covers */
    struct source_key *keys;
    struct keymap map;

    /* A backup has the history since one compaction. The search for a deletion steps back through the earlier ones. */
    struct arena versions;
    int64_t older_revision; /* see undelete_older_revision; also 0 once the search has ended */
    int64_t newest;         /* the end of the first state that was read */
    int steps_back;
    const char *parent_hint;
    bool lacks_start; /* a newer state has a deletion, but not its start */
};

/* In place of an error, while source_step_back may help. */
enum { SOURCE_LACKS_DELETION = -1, SOURCE_LACKS_START = -2 };

/* Lists the live and the deleted keys. Sets u->revision if u->aim has one. Call source_close even after an error. */
int source_open(struct object_source *s, struct undelete *u, struct object_id focus);
/* Replaces a backup's state with the newest one from before its compaction. */
int source_step_back(struct object_source *s);
int source_fail_without_start(const struct object_source *s);
void source_close(struct object_source *s);
struct source_key *source_find(const struct object_source *s, struct object_id id); /* NULL if it is not known */
int source_get(const struct object_source *s, const struct source_key *k, int64_t revision, struct source_version *out);
/* Fails if a backup ends with this key deleted, but a newer state or the cluster has another deletion in the selection. */
int source_check_is_latest(const struct object_source *s, const struct source_key *k, struct object_id selection);
/* Sets past.created of all keys. */
int source_list(struct object_source *s);
/* Reads the past and live values of the wanted keys. */
int source_load(struct object_source *s);
/* The result is all zeroes if the key does not exist in this version. */
struct kubernetes_object source_decode(const struct object_source *s, const struct source_key *k,
                                       struct source_version version);

#endif
