/* Gives each selected object its outcome, applies the rule for its resource, and orders the result. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"
#include <stdlib.h>

static const struct rule {
    const char *resource;
    enum plan_stage stage;
    void (*apply)(struct plan *p, struct plan_object *o);
} rules[] = {
    {RESOURCE_CRDS, STAGE_CONTAINERS, plan_definition},
    {"namespaces", STAGE_CONTAINERS, NULL},
    {"serviceaccounts", STAGE_ACCOUNTS, NULL},
    {"persistentvolumes", STAGE_ACCOUNTS, plan_volume},
    {"secrets", STAGE_STATE, plan_secret},
    {"configmaps", STAGE_STATE, NULL},
    {"persistentvolumeclaims", STAGE_STATE, plan_claim},
    {RESOURCE_SERVICES, STAGE_SETTINGS, plan_service},
    {"replicasets", STAGE_REVISIONS, NULL},
    {"controllerrevisions", STAGE_REVISIONS, NULL},
    {"pods", STAGE_WORKLOADS, plan_pod},
    {"jobs", STAGE_WORKLOADS, plan_job},
    {"cronjobs", STAGE_WORKLOADS, NULL},
    {"controllers", STAGE_WORKLOADS, NULL},
    {"daemonsets", STAGE_WORKLOADS, NULL},
    {"deployments", STAGE_WORKLOADS, NULL},
    {"statefulsets", STAGE_WORKLOADS, NULL},
    {"resourcequotas", STAGE_ADMISSION, NULL},
    {"mutatingwebhookconfigurations", STAGE_ADMISSION, NULL},
    {"validatingwebhookconfigurations", STAGE_ADMISSION, NULL},
};

static struct rule rule_of(struct object_id id)
{
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (resource_is(id, rules[i].resource)) {
            return rules[i];
        }
    }
    return resource_is_custom(id.resource) ? (struct rule){NULL, STAGE_CUSTOM, plan_custom}
                                           : (struct rule){NULL, STAGE_SETTINGS, NULL};
}

/* --- what is left out --------------------------------------------------------------------------------------------- */

static bool is_generated(const struct plan *p, const struct plan_object *o)
{
    const struct json_tree *reference = plan_controller_reference(o);
    const struct plan_object *controller = plan_owner(p, reference), *service = plan_service_of(p, o);
    if (resource_is(o->id, "pods")) {
        return reference != NULL;
    }
    if (resource_is(o->id, "persistentvolumeclaims") || resource_is(o->id, "resourceclaims")) {
        /* A new Pod refuses an ephemeral claim that it does not own. A StatefulSet also hands claims to a Pod, but
         * only to have them deleted. */
        return json_tree_is(reference, "kind", "Pod") && !plan_is_named(p, o->id);
    }
    if (resource_is(o->id, "endpointslices")) {
        const struct bytes manager =
            json_tree_get_string(json_tree_at(o->past, "metadata.labels"), "endpointslice.kubernetes.io/managed-by");
        return bytes_equal(manager, bytes_str("endpointslice-controller.k8s.io")) ||
               bytes_equal(manager, bytes_str("endpointslicemirroring-controller.k8s.io"));
    }
    if (rule_of(o->id).stage == STAGE_REVISIONS) { /* it would start old Pods beside those of a live controller */
        return controller != NULL && plan_stays(p, controller) && !plan_is_named(p, o->id);
    }
    if (service != NULL) {
        return json_tree_first(service->past, "spec.selector") != NULL;
    }
    return resource_is(o->id, "configmaps") && bytes_equal(o->id.name, bytes_str("kube-root-ca.crt"));
}

static void explain_generated(struct plan *p, struct plan_object *o)
{
    const struct plan_object *controller = plan_owner(p, plan_controller_reference(o));
    if (resource_is(o->id, "persistentvolumeclaims")) {
        PLAN_WARN(p, o, "is skipped, because it ended with its Pod. To restore it anyway, pass --resource %s",
                  resource_arguments(p->arena, o->id));
    } else if (controller != NULL && resource_is_custom(controller->id.resource)) {
        PLAN_WARN(p, o, "is skipped. It returns only if the operator of its owner creates it");
    } else if (controller != NULL && plan_is_named(p, o->id)) {
        PLAN_WARN(p, o, "is skipped, because its controller creates it. To restore that, pass --resource %s",
                  resource_arguments(p->arena, controller->id));
    }
}

static bool content_differs(struct arena *arena, const struct plan_object *o)
{
    for (const struct json_tree *field = o->past->first; field != NULL; field = field->next) {
        const char *name = arena_printf(arena, "%.*s", (int)field->name.len, field->name.data);
        const struct json_tree *now = json_tree_get(o->live, name);
        if (strcmp(name, "metadata") != 0 && strcmp(name, "status") != 0 && !plan_same(arena, field, now)) {
            return true;
        }
    }
    return false;
}

static void check_replacement(struct plan *p, struct plan_object *o)
{
    const bool always_differs = resource_is(o->id, "jobs") || resource_is(o->id, "pods") ||
                                json_tree_is(o->past, "type", "kubernetes.io/service-account-token");
    if (o->past == NULL || o->live == NULL) {
        PLAN_WARN(p, o, "exists again, and cannot be compared with the old one");
    } else if (resource_is(o->id, "persistentvolumeclaims")) {
        plan_claim(p, o);
    } else if (!plan_is_container(o->id) && !resource_is(o->id, "persistentvolumes") && !always_differs &&
               !plan_default_account(p, o) && content_differs(p->arena, o)) {
        PLAN_WARN(p, o,
                  "exists again with other content, and stays as it is. To get the old one, stop what created it, "
                  "delete it, and run undelete again with the --revision below");
    }
}

/* --- one object --------------------------------------------------------------------------------------------------- */

/* Nothing can return without its Namespace or CRD. Any other object must not hold up the rest for long. */
static void await_deletion(struct plan *p, struct plan_object *o)
{
    const char *command =
        arena_printf(p->arena, "while [ -n %s ]%s; do echo Waiting for the deletion of %s; sleep 2; done",
                     plan_shell_field(p, o->id, "metadata.deletionTimestamp"),
                     plan_is_container(o->id) ? "" : " && is_patient", resource_arguments(p->arena, o->id));
    PLAN_WARN(p, o, "is still terminating. kubectl can create it only after it is gone");
    plan_note(p, (struct plan_note){.object = o, .command = command, .stage = STAGE_WAIT});
}

static void decide(struct plan *p, struct plan_object *o)
{
    /* A namespace that was never deleted is printed whole, for a drill or for another cluster. */
    const bool copy =
        o->untouched && resource_is(p->selection, "namespaces") && p->selection.name.len > 0 && plan_covers(p, o->id);
    const struct rule rule = rule_of(o->id);
    o->stage = rule.stage;
    if (is_generated(p, o)) {
        o->outcome = PLAN_GENERATED;
        explain_generated(p, o);
        return;
    }
    if (plan_stays(p, o) && !copy) {
        o->outcome = PLAN_EXISTS;
        if (!o->untouched) {
            check_replacement(p, o);
        }
        /* An interrupted script may not have given a finished Job its status yet. */
        if (p->script && resource_is(o->id, "jobs") && plan_is_unfinished(o) && o->past != NULL &&
            json_tree_is(o->live, "spec.suspend", "true")) {
            plan_job(p, o);
        }
        return;
    }
    /* What belongs to a Pod or a request goes with it, unless it holds data. */
    const enum plan_outcome of_owners = plan_outcome_of_owners(p, o);
    if (o->stage != STAGE_STATE && !plan_is_named(p, o->id) && of_owners != PLAN_CREATE) {
        o->outcome = of_owners;
        return;
    }
    if (o->error != NULL) {
        PLAN_WARN(p, o, "%s", o->error);
    }
    if (o->past == NULL || (o->error != NULL && !p->allow_incomplete)) {
        o->outcome = PLAN_UNREADABLE;
        return;
    }
    o->outcome = PLAN_CREATE;
    if (!plan_stays(p, o)) {
        plan_default_account(p, o);
    }
    if (rule.apply != NULL) {
        rule.apply(p, o);
    }
    if (o->outcome == PLAN_CREATE) {
        plan_version(p, o);
    }
    if (o->outcome == PLAN_CREATE && plan_is_terminating(o->live)) {
        await_deletion(p, o);
    }
}

static void require(struct plan *p, struct plan_object *o)
{
    if (o == NULL || (o->past == NULL && o->error == NULL)) {
        return;
    }
    if (plan_is_container(o->id) && plan_is_terminating(o->past)) {
        p->truncated = o;
    }
    if (o->outcome == PLAN_UNRELATED && (o->selected || !plan_stays(p, o))) {
        decide(p, o);
    }
}

static void decide_with_needs(struct plan *p, struct plan_object *o)
{
    struct plan_object *volume = plan_find(p, plan_volume_of(o));
    if (resource_is(o->id, "persistentvolumeclaims") && volume != NULL && !p->offline && !is_generated(p, o) &&
        !plan_stays(p, o) && json_tree_is(volume->past, "spec.persistentVolumeReclaimPolicy", "Retain")) {
        require(p, volume);
    }
    require(p, o);
    if (o->outcome == PLAN_CREATE) {
        require(p, plan_find(p, resource_namespace_of(o->id)));
        require(p, plan_find(p, resource_definition_of(p->arena, o->id)));
    }
}

/* --- all objects -------------------------------------------------------------------------------------------------- */

static void gather_facts(struct plan *p, struct plan_object *o)
{
    const struct bytes uid = json_tree_text(o->live, "metadata.uid");
    o->depth = plan_depth(p, o);
    if (resource_is(o->id, "pods")) {
        plan_observe_pod(p, o);
    }
    if (plan_stays(p, o) && uid.len > 0 && plan_survivor(p, uid) == NULL) {
        keymap_insert(&p->by_live_uid, &o->by_live_uid, uid);
    }
    if (resource_is(o->id, RESOURCE_SERVICES) && plan_stays(p, o)) {
        plan_reserve_addresses(p, o);
    }
}

static void remove_assigned_fields(struct json_tree *object)
{
    static const char *const assigned[] = {"uid", "resourceVersion", "deletionTimestamp", "deletionGracePeriodSeconds"};
    json_tree_remove(object, "status");
    for (size_t i = 0; i < sizeof assigned / sizeof assigned[0]; i++) {
        json_tree_remove(json_tree_get(object, "metadata"), assigned[i]);
    }
}

/* Within a stage, dependents precede their owners. Otherwise admission has accepted the order of creation before. */
static int by_order(const void *a, const void *b)
{
    const struct plan_object *x = *(struct plan_object *const *)a, *y = *(struct plan_object *const *)b;
    if (x->stage != y->stage) {
        return x->stage < y->stage ? -1 : 1;
    }
    if (x->depth != y->depth) {
        return y->depth - x->depth;
    }
    return x->created != y->created ? (x->created < y->created ? -1 : 1) : bytes_compare(x->key, y->key);
}

void plan_settle(struct plan *p)
{
    for (struct plan_object *o = p->objects; o != NULL; o = o->next) {
        gather_facts(p, o);
    }
    for (int depth = 0; depth <= PLAN_MAX_DEPTH; depth++) { /* owners first */
        for (struct plan_object *o = p->objects; o != NULL; o = o->next) {
            if (o->selected && o->depth == depth) {
                decide_with_needs(p, o);
            }
        }
    }
    for (struct plan_object *o = p->objects; o != NULL; o = o->next) {
        plan_blockers(p, o);
    }
    p->order = arena_alloc(p->arena, (p->by_key.count + 1) * sizeof(struct plan_object *));
    for (struct plan_object *o = p->objects; o != NULL; o = o->next) {
        const bool needs_steps =
            o->outcome == PLAN_EXISTS && o->past != NULL && (o->made_by_step || plan_is_unfinished(o));
        if (o->outcome == PLAN_CREATE || needs_steps) {
            plan_owners(p, o);
            remove_assigned_fields(o->past);
            plan_managers(p, o);
        }
        if (o->outcome == PLAN_CREATE) {
            p->order[p->counts[PLAN_CREATE]] = o;
        }
        p->counts[o->outcome]++;
    }
    qsort(p->order, p->counts[PLAN_CREATE], sizeof(struct plan_object *), by_order);
}
