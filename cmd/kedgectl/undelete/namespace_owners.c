/* The owners of a namespace's objects. A restored object gets a new UID, and the garbage collector deletes an object
 * whose owners' UIDs do not exist. So a reference can stay only if its owner is outside the namespace and still exists. */
#include "cmd/kedgectl/undelete/namespace.h"
#include <stdio.h>
#include <stdlib.h>

enum { MAX_CONTROLLERS = 32 }; /* a longer chain of controllers is taken for a cycle */

static struct json_tree *first_reference(const struct namespace_object *object)
{
    const struct json_tree *list = json_tree_get(object->metadata, "ownerReferences");
    return list != NULL && list->type == JSON_TREE_ARRAY ? list->first : NULL;
}

static const struct namespace_object *find_owner(const struct namespace_recovery *n, const struct json_tree *reference)
{
    struct keymap_node *node = keymap_find(&n->by_uid, json_tree_get_string(reference, "uid"));
    return node == NULL ? NULL : container_of(node, struct namespace_object, node);
}

/* The Namespace does not count: creating it creates nothing else. */
static const struct namespace_object *find_controller(const struct namespace_recovery *n,
                                                      const struct namespace_object *object)
{
    for (const struct json_tree *reference = first_reference(object); reference != NULL; reference = reference->next) {
        const struct json_tree *flag = json_tree_get(reference, "controller");
        if (flag != NULL && bytes_equal(flag->text, bytes_str("true"))) {
            const struct namespace_object *owner = find_owner(n, reference);
            return owner != NULL && !bytes_equal(owner->key, n->key) ? owner : NULL;
        }
    }
    return NULL;
}

bool namespace_has_controller(const struct namespace_recovery *n, const struct namespace_object *object)
{
    for (int above = 0; above < MAX_CONTROLLERS; above++) {
        object = find_controller(n, object);
        if (object == NULL) {
            return above > 0;
        }
    }
    return false;
}

/* Kubernetes' own API groups have no dot, or end in k8s.io. */
bool namespace_has_custom_controller(const struct namespace_recovery *n, const struct namespace_object *object)
{
    const struct namespace_object *owner = find_controller(n, object);
    const struct bytes version = owner != NULL ? json_tree_get_string(owner->tree, "apiVersion") : (struct bytes){0};
    return version.len > 0 && memchr(version.data, '.', version.len) != NULL &&
           memmem(version.data, version.len, ".k8s.io/", 8) == NULL;
}

/* --- owners outside the namespace --------------------------------------------------------------------------------- */

static void add(struct arena *arena, struct keymap *set, struct bytes text)
{
    if (text.len > 0 && keymap_find(set, text) == NULL) {
        keymap_insert(set, arena_zalloc(arena, sizeof(struct keymap_node)), text);
    }
}

static bool has_name(const void *names, struct bytes key)
{
    return keymap_find(names, namespace_pop_segment(&key)) != NULL;
}

/* Adds the UIDs of the cluster-scoped objects that have one of these names now. A reference has the kind of its owner,
 * but not the resource, which the key has. */
static int find_living(const struct namespace_recovery *n, const struct keymap *names, struct keymap *uids)
{
    struct undelete *u = n->u;
    const Mvccpb__KeyValue *ignored;
    const char *error = namespace_get(u, n->key, 0, &ignored);
    if (error != NULL) { /* a backup must be enough, and an object without owners is safe */
        fprintf(stderr, "Warning: cannot ask the cluster which owners still exist (%s). Check --endpoints\n", error);
        return CLI_OK;
    }
    struct undelete now = *u;
    now.keys = (struct undelete_keys){0};
    now.start = n->key;
    int status = undelete_current_revision(&now, &now.revision);
    status = status != CLI_OK ? status : namespace_load(&now, has_name, names);
    for (size_t i = 0; status == CLI_OK && i < now.keys.count; i++) {
        const struct json_tree *owner =
            kubernetes_decode(u->arena, u->session.printer.keys, now.keys.items[i].key, now.keys.items[i].value).tree;
        const struct json_tree *metadata = json_tree_get(owner, "metadata");
        if (json_tree_get_string(metadata, "namespace").len == 0 && !namespace_is_terminating(owner)) {
            add(u->arena, uids, json_tree_get_string(metadata, "uid"));
        }
    }
    free(now.keys.items);
    return status;
}

static void keep_living(const struct namespace_recovery *n, struct namespace_object *object, const struct keymap *uids)
{
    struct json_tree *kept = json_tree_new(n->u->arena, JSON_TREE_ARRAY, (struct bytes){0});
    bool lost_outside_owner = false;
    for (struct json_tree *reference = first_reference(object), *next; reference != NULL; reference = next) {
        next = reference->next;
        if (keymap_find(uids, json_tree_get_string(reference, "uid")) != NULL) {
            json_tree_append(kept, (struct bytes){0}, reference);
        } else if (find_owner(n, reference) == NULL) {
            lost_outside_owner = true;
        }
    }
    json_tree_remove(object->metadata, "ownerReferences");
    if (kept->first != NULL) {
        json_tree_append(object->metadata, bytes_str("ownerReferences"), kept);
    }
    if (lost_outside_owner) {
        kubernetes_warn(object->key, "loses its reference to an owner that was not found");
    }
}

int namespace_remove_owners(const struct namespace_recovery *n, struct namespace_object *const *objects, size_t count)
{
    struct keymap names, uids;
    keymap_init(&names, 0);
    keymap_init(&uids, 0);
    for (size_t i = 0; i < count; i++) {
        for (const struct json_tree *r = first_reference(objects[i]); r != NULL; r = r->next) {
            if (find_owner(n, r) == NULL) {
                add(n->u->arena, &names, json_tree_get_string(r, "name"));
            }
        }
    }
    int status = names.count == 0 ? CLI_OK : find_living(n, &names, &uids);
    for (size_t i = 0; i < count && status == CLI_OK; i++) {
        keep_living(n, objects[i], &uids);
    }
    keymap_free(&names);
    keymap_free(&uids);
    return status;
}
