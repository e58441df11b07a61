/* Which objects a script holds back for a Secret, a ConfigMap or a claim. A workload must not start on one that exists with
 * other data. Whatever would generate a missing one must wait for it. All other objects return regardless. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"
#include <strings.h>

/* A field whose name has such a word refers to that resource: secretName, configMapKeyRef, existingClaim. */
static const struct reference {
    const char *word, *resource;
} references[] = {{"secret", "secrets"}, {"configmap", "configmaps"}, {"claim", "persistentvolumeclaims"}};

static bool runs(const struct plan_object *o)
{
    return o != NULL && o->outcome == PLAN_CREATE && o->stage >= STAGE_REVISIONS && o->stage <= STAGE_CUSTOM;
}

static void add_blocker(const struct plan *p, struct plan_object *o, const struct plan_object *state, bool if_missing)
{
    struct plan_blocker *blocker = arena_alloc(p->arena, sizeof *blocker);
    *blocker = (struct plan_blocker){.state = state, .if_missing = if_missing, .next = o->blockers};
    o->blockers = blocker;
}

static const char *resource_named_by(struct bytes field, const char *otherwise)
{
    for (const struct reference *r = references; r < references + sizeof references / sizeof *references; r++) {
        const size_t len = strlen(r->word);
        for (size_t at = 0; at + len <= field.len; at++) {
            if (strncasecmp((const char *)field.data + at, r->word, len) == 0) {
                return r->resource;
            }
        }
    }
    return otherwise;
}

static void block_user(const struct plan *p, struct plan_object *user, const struct json_tree *tree,
                       const char *resource)
{
    resource = resource_named_by(tree->name, resource);
    if (resource != NULL && tree->type == JSON_TREE_STRING) {
        const struct plan_object *state =
            plan_find(p, (struct object_id){bytes_str(resource), user->id.namespace, tree->text});
        if (state != NULL && state->outcome == PLAN_CREATE) {
            add_blocker(p, user, state, false);
        }
    }
    for (const struct json_tree *child = tree->first; child != NULL; child = child->next) {
        block_user(p, user, child, resource);
    }
}

/* The generator's own owner would create the generator. */
static void block_generator(const struct plan *p, struct plan_object *generator, const struct plan_object *state)
{
    for (int depth = 0; generator != NULL && depth < PLAN_MAX_DEPTH; depth++) {
        if (runs(generator)) {
            add_blocker(p, generator, state, true);
        }
        generator = plan_main_owner(p, generator);
    }
}

static bool has_template(const struct plan_object *set, struct bytes name)
{
    for (const struct json_tree *t = json_tree_first(set->past, "spec.volumeClaimTemplates"); t != NULL; t = t->next) {
        if (bytes_equal(json_tree_text(t, "metadata.name"), name)) {
            return true;
        }
    }
    return false;
}

/* A StatefulSet names its claims TEMPLATE-SET-ORDINAL. */
static void block_stateful_sets(const struct plan *p, const struct plan_object *claim)
{
    const struct bytes name = claim->id.name;
    const uint8_t *last = memrchr(name.data, '-', name.len);
    for (const uint8_t *dash = name.data; last != NULL && dash < last; dash++) {
        const struct object_id id = {bytes_str("statefulsets"), claim->id.namespace,
                                     bytes_of(dash + 1, (size_t)(last - dash - 1))};
        struct plan_object *set = *dash == '-' ? plan_find(p, id) : NULL;
        if (set != NULL && has_template(set, bytes_of(name.data, (size_t)(dash - name.data)))) {
            block_generator(p, set, claim);
        }
    }
}

void plan_blockers(const struct plan *p, struct plan_object *o)
{
    const struct json_tree *spec = json_tree_get(o->past, "spec");
    if (runs(o) && spec != NULL) {
        block_user(p, o, spec, NULL);
    }
    if (o->outcome != PLAN_CREATE || o->stage != STAGE_STATE) {
        return;
    }
    for (const struct json_tree *r = json_tree_first(o->past, "metadata.ownerReferences"); r != NULL; r = r->next) {
        block_generator(p, plan_owner(p, r), o);
    }
    if (resource_is(o->id, "persistentvolumeclaims")) {
        block_stateful_sets(p, o);
    }
}
