/* Owner references. A restored object gets a new UID, and the garbage collector deletes an object whose owners' UIDs do
 * not exist. So only references to surviving owners stay, and a script adds the others once their UIDs are known. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

int plan_depth(const struct plan *p, const struct plan_object *o)
{
    int depth = -1;
    for (; o != NULL && depth < PLAN_MAX_DEPTH; depth++) {
        o = plan_main_owner(p, o);
    }
    return depth;
}

enum plan_outcome plan_outcome_of_owners(const struct plan *p, const struct plan_object *o)
{
    enum plan_outcome outcome = PLAN_CREATE;
    for (const struct json_tree *r = json_tree_first(o->past, "metadata.ownerReferences"); r != NULL; r = r->next) {
        const struct plan_object *owner = plan_owner(p, r);
        if (owner == NULL || (owner->outcome != PLAN_GENERATED && owner->outcome != PLAN_FINISHED)) {
            return PLAN_CREATE;
        }
        outcome = owner->outcome;
    }
    return outcome;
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

/* An operator may have adopted the object meanwhile. */
static void add_adoption(struct plan *p, struct plan_object *o, struct bytes references)
{
    const char *command = arena_printf(
        p->arena, "[ -n %s ] || amend %zu '{\"metadata\":{\"ownerReferences\":['%.*s']}}'",
        plan_shell_field(p, o->id, "metadata.ownerReferences"), o->number, (int)references.len, references.data);
    p->orphans++;
    plan_step_if_ours(p, o, STAGE_ADMISSION, command);
}

/* A script may run long after it was written. */
static void check_survivor(struct plan *p, struct plan_object *owner)
{
    if (owner->checked) {
        return;
    }
    const char *same = arena_printf(p->arena, "[ %s = %s ]",
                                    plan_shell_field(p, owner->id, "metadata.uid}{.metadata.deletionTimestamp"),
                                    resource_word(p->arena, json_tree_text(owner->live, "metadata.uid")));
    const char *stop =
        arena_printf(p->arena, "stop %s was deleted or replaced, so Kubernetes would delete what it owned",
                     resource_arguments(p->arena, owner->id));
    plan_note(p, (struct plan_note){.object = owner, .command = stop, .unless = same, .stage = STAGE_CHECK});
    owner->checked = true;
}

void plan_owners(struct plan *p, struct plan_object *o)
{
    struct json_tree *metadata = json_tree_get(o->past, "metadata");
    struct json_tree *kept = json_tree_new(p->arena, JSON_TREE_ARRAY, (struct bytes){0});
    struct buffer renewed = {0};
    bool lost = false;
    for (struct json_tree *r = json_tree_first(metadata, "ownerReferences"), *next; r != NULL; r = next) {
        const struct plan_object *owner = plan_owner(p, r);
        struct plan_object *survivor = plan_survivor(p, json_tree_get_string(r, "uid"));
        next = r->next;
        const bool returns = owner != NULL && owner->outcome == PLAN_CREATE;
        if (!returns && survivor != NULL) {
            check_survivor(p, survivor);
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
