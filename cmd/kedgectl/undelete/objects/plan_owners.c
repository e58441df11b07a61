/* Owner references. A restored object gets a new UID, and the garbage collector deletes an object whose owners' UIDs do
 * not exist. So only references to surviving owners stay, and a script adds the others once their UIDs are known. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

/* An annotation with the old UID. It tells a restored object from somebody else's, which must not get an owner. */
#define MARK "kedge-undelete"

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

bool plan_awaits_owners(const struct plan_object *o)
{
    return o->uid.len > 0 && bytes_equal(json_tree_text(o->live, "metadata.annotations." MARK), o->uid);
}

static void add_adoption(struct plan *p, const struct plan_object *o, struct bytes references)
{
    struct json_tree *metadata = json_tree_get(o->past, "metadata");
    const struct json_tree *uid = json_tree_new(p->arena, JSON_TREE_STRING, o->uid);
    struct plan_note step = {.object = o, .stage = STAGE_ADMISSION};
    p->orphans++;
    if (!p->script) {
        return;
    }
    if (json_tree_first(metadata, "annotations") == NULL) {
        json_tree_set(p->arena, metadata, "annotations", json_tree_new(p->arena, JSON_TREE_OBJECT, (struct bytes){0}));
    }
    json_tree_set(p->arena, json_tree_get(metadata, "annotations"), MARK, uid);
    step.unless = arena_printf(p->arena, "[ %s != %s ]",
                               plan_shell_field(p, o->id, "metadata.annotations." MARK "}{.metadata.ownerReferences"),
                               resource_word(p->arena, o->uid));
    /* The removal fails, and the whole patch with it, if the object was replaced in between. */
    step.command = arena_printf(
        p->arena,
        "kubectl patch %s --type=json -p '[{\"op\":\"remove\",\"path\":\"/metadata/annotations/" MARK "\"},"
        "{\"op\":\"add\",\"path\":\"/metadata/ownerReferences\",\"value\":['%.*s']}]' || failed=1",
        resource_arguments(p->arena, o->id), (int)references.len, references.data);
    plan_note(p, step);
}

static void check_survivor(struct plan *p, struct plan_object *owner)
{
    if (owner->checked) {
        return;
    }
    const char *same = arena_printf(p->arena, "[ %s = %s ]",
                                    plan_shell_field(p, owner->id, "metadata.uid}{.metadata.deletionTimestamp"),
                                    resource_word(p->arena, json_tree_text(owner->live, "metadata.uid")));
    plan_check(p, owner, STAGE_CHECK, same, "was deleted or replaced, so Kubernetes would delete what it owned");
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
