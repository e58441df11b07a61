/* Which objects belong to a selection: those that it names, and those that Kubernetes deleted with them. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

bool plan_covers(const struct plan *p, struct object_id id)
{
    return resource_matches(p->selection, id) || plan_is_named(p, resource_namespace_of(id)) ||
           (resource_is(p->selection, RESOURCE_CRDS) && plan_is_named(p, resource_definition_of(p->arena, id)));
}

static bool takes_dependents(const struct plan *p, const struct plan_object *o)
{
    return o != NULL && o->selected && !(o->untouched && plan_stays(p, o));
}

static bool is_dependent(const struct plan *p, const struct plan_object *o)
{
    for (const struct json_tree *r = json_tree_first(o->past, "metadata.ownerReferences"); r != NULL; r = r->next) {
        if (takes_dependents(p, plan_owner(p, r))) {
            return true;
        }
    }
    return takes_dependents(p, plan_service_of(p, o)) ||
           takes_dependents(p, plan_find(p, resource_namespace_of(o->id))) ||
           takes_dependents(p, plan_find(p, resource_definition_of(p->arena, o->id)));
}

/* An encrypted object hides its owners. It counts if it is gone, and a selected object could have owned it. */
static void select_unreadable(struct plan *p)
{
    struct keymap namespaces;
    bool anywhere = false;
    keymap_init(&namespaces, 0);
    for (const struct plan_object *o = p->objects; o != NULL; o = o->next) {
        if (takes_dependents(p, o) && !plan_is_container(o->id)) {
            anywhere |= o->id.namespace.len == 0;
            plan_remember(p, &namespaces, o->id.namespace);
        }
    }
    for (struct plan_object *o = p->objects; o != NULL; o = o->next) {
        o->selected |= o->past == NULL && o->error != NULL && !o->exists &&
                       (anywhere || keymap_find(&namespaces, o->id.namespace) != NULL);
    }
    keymap_free(&namespaces);
}

void plan_select(struct plan *p)
{
    for (bool grown = true; grown;) {
        grown = false;
        for (struct plan_object *o = p->objects; o != NULL; o = o->next) {
            if (!o->selected && (o->past != NULL || o->error != NULL) &&
                (plan_covers(p, o->id) || is_dependent(p, o))) {
                o->selected = grown = true;
            }
        }
    }
    select_unreadable(p);
    for (const struct plan_object *o = p->objects; o != NULL; o = o->next) {
        if (o->selected && resource_is(o->id, "jobs")) {
            plan_remember(p, &p->job_namespaces, o->id.namespace);
        }
    }
}

bool plan_may_run_job(const struct plan *p, struct object_id id)
{
    return resource_is(id, "pods") && keymap_find(&p->job_namespaces, id.namespace) != NULL;
}

bool plan_needs_last(const struct plan *p, const struct plan_object *o)
{
    if (plan_may_run_job(p, o->id) && (o->past == NULL || plan_job_of(p, o->past) != NULL)) {
        return true;
    }
    return o->selected &&
           (resource_is(o->id, "jobs") || resource_is(o->id, "persistentvolumeclaims") ||
            resource_is_custom(o->id.resource) || (resource_is(o->id, "pods") && plan_controller_reference(o) == NULL));
}

/* Goes by name, because a reference has its owner's kind, but not the resource that the key has. */
void plan_list_needs(struct plan *p)
{
    for (const struct plan_object *o = p->objects; o != NULL; o = o->next) {
        if (!o->selected) {
            continue;
        }
        for (const struct json_tree *r = json_tree_first(o->past, "metadata.ownerReferences"); r != NULL; r = r->next) {
            if (plan_owner(p, r) == NULL) {
                plan_remember(p, &p->needed_names, json_tree_get_string(r, "name"));
            }
        }
        plan_remember(p, &p->needed_names, o->id.namespace);
        plan_remember(p, &p->needed_names, resource_definition_of(p->arena, o->id).name);
        plan_remember(p, &p->needed_names, plan_volume_of(o).name);
        p->needs_services |= resource_is(o->id, RESOURCE_SERVICES) || resource_is(o->id, RESOURCE_ENDPOINTS);
    }
}

bool plan_needs(const struct plan *p, struct object_id id)
{
    return keymap_find(&p->needed_names, id.name) != NULL || (p->needs_services && resource_is(id, RESOURCE_SERVICES));
}
