/* A plan's objects and notes. */
#include "base/check.h"
#include "base/containers/list.h"
#include "base/text/shell.h"
#include "cmd/common/kubernetes/changes.h"
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

void plan_init(struct plan *p, struct arena *arena, struct object_id selection)
{
    *p = (struct plan){.arena = arena, .selection = selection};
    keymap_init(&p->by_key, 0);
    keymap_init(&p->by_uid, 0);
    keymap_init(&p->needed_names, 0);
    keymap_init(&p->by_live_uid, 0);
    keymap_init(&p->job_namespaces, 0);
    keymap_init(&p->taken_addresses, 0);
    keymap_init(&p->warned_resources, 0);
}

void plan_free(struct plan *p)
{
    keymap_free(&p->by_key);
    keymap_free(&p->by_uid);
    keymap_free(&p->needed_names);
    keymap_free(&p->by_live_uid);
    keymap_free(&p->job_namespaces);
    keymap_free(&p->taken_addresses);
    keymap_free(&p->warned_resources);
}

struct plan_object *plan_add(struct plan *p, struct plan_object object)
{
    struct plan_object *o = arena_alloc(p->arena, sizeof *o);
    const struct json_tree *metadata = json_tree_get(object.past, "metadata");
    *o = object;
    if (o->past != NULL && (metadata == NULL || metadata->type != JSON_TREE_OBJECT)) {
        o->past = NULL;
        o->error = "has no metadata";
    }
    o->number = p->by_key.count + 1;
    o->uid = json_tree_get_string(metadata, "uid");
    *(p->objects == NULL ? &p->objects : &p->last_object->next) = o;
    p->last_object = o;
    keymap_insert(&p->by_key, &o->by_key, o->key);
    if (o->uid.len > 0 && keymap_find(&p->by_uid, o->uid) == NULL) {
        keymap_insert(&p->by_uid, &o->by_uid, o->uid);
    }
    return o;
}

bool plan_remember(struct plan *p, struct keymap *set, struct bytes text)
{
    if (text.len == 0 || keymap_find(set, text) != NULL) {
        return false;
    }
    keymap_insert(set, arena_zalloc(p->arena, sizeof(struct keymap_node)), text);
    return true;
}

struct plan_object *plan_find(const struct plan *p, struct object_id id)
{
    struct keymap_node *node = id.name.len == 0 ? NULL : keymap_find(&p->by_key, resource_key(p->arena, id));
    return node == NULL ? NULL : container_of(node, struct plan_object, by_key);
}

struct plan_object *plan_owner(const struct plan *p, const struct json_tree *reference)
{
    struct keymap_node *node = keymap_find(&p->by_uid, json_tree_get_string(reference, "uid"));
    return node == NULL ? NULL : container_of(node, struct plan_object, by_uid);
}

struct plan_object *plan_survivor(const struct plan *p, struct bytes uid)
{
    struct keymap_node *node = keymap_find(&p->by_live_uid, uid);
    return node == NULL ? NULL : container_of(node, struct plan_object, by_live_uid);
}

struct plan_object *plan_job_of(const struct plan *p, const struct json_tree *pod)
{
    /* An orphaned Pod has only the label. */
    struct keymap_node *node = keymap_find(&p->by_uid, json_tree_text(pod, "metadata.labels.controller-uid"));
    for (const struct json_tree *r = json_tree_first(pod, "metadata.ownerReferences"); r != NULL; r = r->next) {
        struct plan_object *owner = plan_owner(p, r);
        if (owner != NULL && resource_is(owner->id, "jobs")) {
            return owner;
        }
    }
    return node == NULL ? NULL : container_of(node, struct plan_object, by_uid);
}

struct plan_object *plan_service_of(const struct plan *p, const struct plan_object *endpoints)
{
    const struct object_id service = {bytes_str(RESOURCE_SERVICES), endpoints->id.namespace, endpoints->id.name};
    return resource_is(endpoints->id, RESOURCE_ENDPOINTS) ? plan_find(p, service) : NULL;
}

const struct json_tree *plan_controller_reference(const struct plan_object *o)
{
    const struct json_tree *reference = json_tree_first(o->past, "metadata.ownerReferences");
    while (reference != NULL && !json_tree_is(reference, "controller", "true")) {
        reference = reference->next;
    }
    return reference;
}

struct plan_object *plan_main_owner(const struct plan *p, const struct plan_object *o)
{
    const struct json_tree *controller = plan_controller_reference(o);
    return plan_owner(p, controller != NULL ? controller : json_tree_first(o->past, "metadata.ownerReferences"));
}

bool plan_is_container(struct object_id id)
{
    return resource_is(id, "namespaces") || resource_is(id, RESOURCE_CRDS);
}

bool plan_is_named(const struct plan *p, struct object_id id)
{
    return p->selection.name.len > 0 && resource_matches(p->selection, id);
}

bool plan_is_terminating(const struct json_tree *object)
{
    return json_tree_get_string(json_tree_get(object, "metadata"), "deletionTimestamp").len > 0;
}

static bool is_leaving(const struct plan_object *o)
{
    return o != NULL && plan_is_terminating(o->live);
}

bool plan_stays(const struct plan *p, const struct plan_object *o)
{
    return o->exists && !is_leaving(o) && !is_leaving(plan_find(p, resource_namespace_of(o->id))) &&
           !is_leaving(plan_find(p, resource_definition_of(p->arena, o->id)));
}

static void ignore_change(void *arg, struct bytes path, const struct json_tree *before, const struct json_tree *after)
{
    (void)arg, (void)path, (void)before, (void)after;
}

bool plan_same(struct arena *arena, const struct json_tree *a, const struct json_tree *b)
{
    return a != NULL && b != NULL && changes_visit(arena, a, b, ignore_change, NULL) == 0;
}

void plan_note(struct plan *p, struct plan_note note)
{
    struct plan_note *copy = arena_alloc(p->arena, sizeof *copy);
    *copy = note;
    note.object->has_step |= note.command != NULL;
    *(p->notes == NULL ? &p->notes : &p->last_note->next) = copy;
    p->last_note = copy;
}

void plan_step_if_ours(struct plan *p, struct plan_object *o, enum plan_stage stage, const char *command)
{
    plan_note(p, (struct plan_note){.object = o,
                                    .command = arena_printf(p->arena, "{ %s; }", command),
                                    .unless = arena_printf(p->arena, "! is_ours %zu", o->number),
                                    .stage = stage});
}

const char *plan_amend(const struct plan *p, const struct plan_object *o, const struct json_tree *patch)
{
    return arena_printf(p->arena, "amend %zu %s", o->number, plan_shell_json(p, patch));
}

struct json_tree *plan_json(const struct plan *p, const char *text)
{
    struct json_tree *tree = json_tree_parse(p->arena, bytes_str(text), JSON_TREE_MAX_DEPTH);
    CHECK(tree != NULL);
    return tree;
}

const char *plan_shell_field(const struct plan *p, struct object_id id, const char *path)
{
    return arena_printf(p->arena, "\"$(field %s -o 'jsonpath={.%s}')\"", resource_arguments(p->arena, id), path);
}

const char *plan_shell_json(const struct plan *p, const struct json_tree *tree)
{
    struct buffer json = {0};
    json_tree_print(&json, tree);
    const char *word = shell_quote(p->arena, arena_printf(p->arena, "%.*s", (int)json.len, json.data));
    buffer_free(&json);
    return word;
}
