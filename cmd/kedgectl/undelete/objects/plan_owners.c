/* Owner references. A restored object gets a new UID, and the garbage collector deletes an object whose owners' UIDs do
 * not exist. So only references to surviving owners stay, and a script adds the others once their UIDs are known. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

enum { MAX_DEPTH = 32 }; /* a longer chain of owners is taken for a cycle */

int plan_depth(const struct plan *p, const struct plan_object *o)
{
    int depth = -1;
    for (; o != NULL && depth < MAX_DEPTH; depth++) {
        const struct json_tree *controller = plan_controller_reference(o);
        o = plan_owner(p, controller != NULL ? controller : json_tree_first(o->past, "metadata.ownerReferences"));
    }
    return depth;
}

/* Appends shell text that expands to the reference with its owner's new UID. */
static void append_reference(const struct plan *p, struct buffer *out, const struct json_tree *reference,
                             const struct plan_object *owner)
{
    static const char *const fields[] = {"apiVersion", "kind", "name", "controller", "blockOwnerDeletion"};
    buffer_printf(out, "'%s{\"uid\":\"'%s'\"'", out->len > 0 ? "," : "",
                  plan_shell_field(p, owner->id, "metadata.uid"));
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        const struct json_tree *value = json_tree_get(reference, fields[i]);
        if (value != NULL) {
            buffer_printf(out, "',\"%s\":'%s", fields[i], plan_shell_json(p, value));
        }
    }
    buffer_printf(out, "'}'");
}

static void add_adoption(struct plan *p, const struct plan_object *o, struct bytes references)
{
    struct plan_note step = {.object = o, .stage = STAGE_ADMISSION};
    step.unless = arena_printf(p->arena, "[ -n %s ]", plan_shell_field(p, o->id, "metadata.ownerReferences"));
    step.command = arena_printf(
        p->arena, "kubectl patch %s --type=merge -p '{\"metadata\":{\"ownerReferences\":['%.*s']}}' || failed=1",
        resource_arguments(p->arena, o->id), (int)references.len, references.data);
    plan_note(p, step);
    p->orphans++;
}

void plan_owners(struct plan *p, struct plan_object *o)
{
    struct json_tree *metadata = json_tree_get(o->past, "metadata");
    struct json_tree *kept = json_tree_new(p->arena, JSON_TREE_ARRAY, (struct bytes){0});
    struct buffer renewed = {0};
    bool lost = false;
    for (struct json_tree *r = json_tree_first(metadata, "ownerReferences"), *next; r != NULL; r = next) {
        const struct plan_object *owner = plan_owner(p, r);
        next = r->next;
        const bool returns = owner != NULL && owner->outcome == PLAN_CREATE;
        if (!returns && keymap_find(&p->live_uids, json_tree_get_string(r, "uid")) != NULL) {
            json_tree_append(kept, (struct bytes){0}, r);
        } else if (returns || (owner != NULL && plan_stays(p, owner))) {
            append_reference(p, &renewed, r, owner);
        } else {
            lost = true;
        }
    }
    json_tree_remove(metadata, "ownerReferences");
    if (kept->first != NULL) {
        json_tree_append(metadata, bytes_str("ownerReferences"), kept);
    } else if (renewed.len > 0 && o->stage != STAGE_REVISIONS) {
        add_adoption(p, o, buffer_bytes(&renewed));
    }
    if (lost || (kept->first != NULL && renewed.len > 0)) {
        PLAN_WARN(p, o, "loses its reference to an owner that was deleted or not found");
    }
    buffer_free(&renewed);
}
