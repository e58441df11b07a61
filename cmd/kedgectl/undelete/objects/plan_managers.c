/* Who manages which field. kubectl create makes itself the manager of every field, and writes the whole object into the
 * annotation of kubectl apply. The next deployment would then conflict, or delete what its manifest does not have. So an
 * object is created without both, and a script patches them back. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"
#include <ctype.h>

#define LAST_APPLIED "kubectl.kubernetes.io/last-applied-configuration"

bool plan_is_unfinished(const struct plan_object *o)
{
    for (const struct json_tree *m = json_tree_first(o->live, "metadata.managedFields"); m != NULL; m = m->next) {
        if (json_tree_is(m, "manager", PLAN_MANAGER)) {
            return true;
        }
    }
    return o->uid.len > 0 && bytes_equal(json_tree_text(o->live, "metadata.annotations." PLAN_MANAGER), o->uid);
}

static bool has_content(const struct json_tree *object)
{
    for (const struct json_tree *field = object->first; field != NULL; field = field->next) {
        const bool is_frame = bytes_equal(field->name, bytes_str("apiVersion")) ||
                              bytes_equal(field->name, bytes_str("kind")) ||
                              bytes_equal(field->name, bytes_str("metadata"));
        if (!is_frame) {
            return true;
        }
    }
    return false;
}

/* A repeated script knows its objects by their manager, and an object without any field would have none. */
static void give_a_field(const struct plan *p, struct json_tree *metadata, struct bytes uid)
{
    if (json_tree_first(metadata, "annotations") == NULL) {
        json_tree_set(p->arena, metadata, "annotations", plan_json(p, "{}"));
    }
    json_tree_set(p->arena, json_tree_get(metadata, "annotations"), PLAN_MANAGER,
                  json_tree_new(p->arena, JSON_TREE_STRING, uid));
}

static bool was_applied(const struct json_tree *managers)
{
    for (const struct json_tree *m = managers != NULL ? managers->first : NULL; m != NULL; m = m->next) {
        if (json_tree_is(m, "operation", "Apply")) {
            return true;
        }
    }
    return false;
}

/* The annotation needs a patch of its own, because a patch takes over the fields that it sets. */
static void add_patches(struct plan *p, struct plan_object *o, const struct json_tree *last_applied,
                        const struct json_tree *managers)
{
    struct json_tree *patch = plan_json(p, "{\"metadata\":{\"annotations\":{\"" PLAN_MANAGER "\":null}}}");
    if (managers == NULL || managers->first == NULL) {
        managers = plan_json(p, "[{}]"); /* the API server ignores an empty list */
    }
    json_tree_set(p->arena, json_tree_get(patch, "metadata"), "managedFields", managers);
    const char *command = plan_amend(p, o, patch);
    if (last_applied != NULL) {
        patch = plan_json(p, "{\"metadata\":{\"annotations\":{}}}");
        json_tree_set(p->arena, json_tree_at(patch, "metadata.annotations"), LAST_APPLIED, last_applied);
        command = arena_printf(p->arena, "%s && %s", plan_amend(p, o, patch), command);
    }
    plan_step_if_ours(p, o, STAGE_MANAGERS, arena_printf(p->arena, "yields %zu || { %s; }", o->number, command));
    for (size_t i = 0; i < o->id.name.len; i++) {
        if (iscntrl(o->id.name.data[i])) {
            PLAN_WARN(
                p, o,
                "has a control character in its name, so the script cannot restore its owners and field managers");
            break;
        }
    }
}

void plan_managers(struct plan *p, struct plan_object *o)
{
    struct json_tree *metadata = json_tree_get(o->past, "metadata"),
                     *annotations = json_tree_get(metadata, "annotations");
    const struct json_tree *last_applied = json_tree_get(annotations, LAST_APPLIED);
    const struct json_tree *managers = json_tree_get(metadata, "managedFields");
    p->applied += o->outcome == PLAN_CREATE && (last_applied != NULL || was_applied(managers));
    if (p->script) {
        add_patches(p, o, last_applied, managers);
    }
    json_tree_remove(annotations, LAST_APPLIED);
    json_tree_remove(metadata, "managedFields");
    if (p->script && !has_content(o->past)) {
        give_a_field(p, metadata, o->uid);
    }
}
