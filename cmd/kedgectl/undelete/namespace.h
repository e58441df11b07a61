/* undelete --namespace prints a Kubernetes namespace and its objects for "kubectl create". It writes nothing to the
 * store. It reads the objects (namespace_read.c), looks up their owners (namespace_owners.c), and prints those that
 * should be created again (namespace.c). Functions that return int follow undelete.h. */
#ifndef CMD_KEDGECTL_UNDELETE_NAMESPACE_H
#define CMD_KEDGECTL_UNDELETE_NAMESPACE_H

#include "base/containers/keymap.h"
#include "cmd/common/kubernetes/decode.h"
#include "cmd/kedgectl/undelete/undelete.h"

#define NAMESPACE_REGISTRY "/registry/"

struct namespace_object {
    struct keymap_node node; /* by UID */
    struct bytes key;
    int64_t created;
    struct json_tree *tree, *metadata;
};

struct namespace_recovery {
    struct undelete *u;
    const char *name;
    struct bytes key; /* of the Namespace itself */

    struct namespace_object *objects; /* those that can be restored */
    size_t count;
    struct keymap by_uid;
};

/* --- namespace_read.c --------------------------------------------------------------------------------------------- */

/* Sets u->revision, and u->keys to the Namespace and the keys that have its name as their namespace segment. */
int namespace_read(struct namespace_recovery *n);
/* Reads a key from the cluster; revision 0 = now. *out is NULL if it does not exist. Returns NULL or the error. */
const char *namespace_get(struct undelete *u, struct bytes key, int64_t revision, const Mvccpb__KeyValue **out);
/* Lists all of Kubernetes' keys at u->revision, and reads those that `wanted` selects into u->keys. */
int namespace_load(struct undelete *u, bool (*wanted)(const void *arg, struct bytes key), const void *arg);
/* Removes the last segment and its slash from *key, and returns the segment. */
struct bytes namespace_pop_segment(struct bytes *key);
/* True if the object has a deletionTimestamp. */
bool namespace_is_terminating(const struct json_tree *object);

/* --- namespace_owners.c ------------------------------------------------------------------------------------------- */

/* True if the object's controller is restored too, directly or by its own controller. */
bool namespace_has_controller(const struct namespace_recovery *n, const struct namespace_object *object);
/* Whether its direct controller is a custom resource of the namespace. */
bool namespace_has_custom_controller(const struct namespace_recovery *n, const struct namespace_object *object);
/* Removes the ownerReferences of these objects, except those to cluster-scoped owners that the cluster has now. */
int namespace_remove_owners(const struct namespace_recovery *n, struct namespace_object *const *objects, size_t count);

/* --- namespace.c -------------------------------------------------------------------------------------------------- */

/* Checks --namespace and the flags beside it, and sets u->range. */
int namespace_parse(struct cli_call *call, struct undelete *u);
int namespace_undelete(struct undelete *u);

#endif
