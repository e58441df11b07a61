/* Kubernetes' resources: where the API server stores their objects, and what kubectl calls them. */
#ifndef CMD_KEDGECTL_UNDELETE_OBJECTS_RESOURCE_H
#define CMD_KEDGECTL_UNDELETE_OBJECTS_RESOURCE_H

#include "cmd/common/kubernetes/json_tree.h"

#define RESOURCE_REGISTRY "/registry/"
#define RESOURCE_CRDS "apiextensions.k8s.io/customresourcedefinitions"
#define RESOURCE_SERVICES "services/specs"
#define RESOURCE_ENDPOINTS "services/endpoints"

/* The parts of /registry/RESOURCE/[NAMESPACE/]NAME. A custom resource is GROUP/PLURAL. */
struct object_id {
    struct bytes resource, namespace, name;
};

/* Returns false if the key has another form. *out points into the key. */
bool resource_parse_key(struct bytes key, struct object_id *out);
struct bytes resource_key(struct arena *arena, struct object_id id);
/* Whether the ID has each part of the pattern that is not empty. */
bool resource_matches(struct object_id pattern, struct object_id id);
bool resource_is(struct object_id id, const char *resource);
bool resource_is_custom(struct bytes resource);
/* Events and Leases, which are never restored. */
bool resource_is_transient(struct object_id id);

/* What Kubernetes deletes an object with, apart from its owners. The name is empty if there is none. */
struct object_id resource_namespace_of(struct object_id id);
struct object_id resource_definition_of(struct arena *arena, struct object_id id);

/* Whether kubectl's NAME[[.VERSION].GROUP] means this resource. `definition` is its CRD, or NULL. */
bool resource_has_name(struct bytes resource, const struct json_tree *definition, struct bytes typed);
/* PLURAL[.GROUP], safe for a terminal. */
const char *resource_name(struct arena *arena, struct bytes resource);
/* Quotes stored text as one word for a shell, safe for a terminal. */
const char *resource_word(struct arena *arena, struct bytes text);
/* kubectl's arguments for an object, quoted: "deployments.apps/web --namespace shop". */
const char *resource_arguments(struct arena *arena, struct object_id id);

#endif
