/* Jobs and Pods. Only their status says that their work is done, and kubectl cannot create a status. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

static bool has_condition(const struct json_tree *object, const char *type)
{
    for (const struct json_tree *c = json_tree_first(object, "status.conditions"); c != NULL; c = c->next) {
        if (json_tree_is(c, "type", type) && json_tree_is(c, "status", "True")) {
            return true;
        }
    }
    return false;
}

static void leave_finished(struct plan *p, struct plan_object *o, bool finished_then)
{
    const struct plan_object *controller = plan_owner(p, plan_controller_reference(o));
    o->outcome = PLAN_FINISHED;
    if (controller != NULL && resource_is_custom(controller->id.resource)) {
        PLAN_WARN(p, o, "had finished, and is skipped. The operator of its owner may create it again");
    } else if (!finished_then) {
        PLAN_WARN(p, o, "finished after the chosen revision, and is skipped");
    }
}

/* --- Jobs --------------------------------------------------------------------------------------------------------- */

static bool job_succeeded(const struct json_tree *job)
{
    return has_condition(job, "Complete") || has_condition(job, "SuccessCriteriaMet");
}

static bool job_failed(const struct json_tree *job)
{
    return has_condition(job, "Failed") || has_condition(job, "FailureTarget");
}

static bool job_progressed(const struct json_tree *job)
{
    return (json_tree_at(job, "status.succeeded") != NULL && !json_tree_is(job, "status.succeeded", "0")) ||
           json_tree_first(job, "status.uncountedTerminatedPods.succeeded") != NULL;
}

/* A Job that is being deleted no longer counts its Pods, and they may outlive it. */
void plan_observe_pod(const struct plan *p, const struct plan_object *pod)
{
    const struct json_tree *first = pod->past != NULL ? pod->past : pod->last != NULL ? pod->last : pod->live;
    const struct json_tree *latest = pod->live != NULL ? pod->live : pod->last != NULL ? pod->last : pod->past;
    struct plan_object *job = plan_job_of(p, first);
    if (job != NULL) {
        job->pod_succeeded |= json_tree_is(latest, "status.phase", "Succeeded");
        job->pod_unsettled |= (pod->exists || pod->last == NULL) && !json_tree_is(latest, "status.phase", "Failed");
    }
}

static const char *reason_to_suspend(const struct plan *p, const struct plan_object *o)
{
    const struct plan_object *cron = plan_owner(p, plan_controller_reference(o));
    if (o->pod_succeeded || job_progressed(o->past) || job_progressed(o->last)) {
        return "had completed some of its Pods";
    }
    if (o->last == NULL) {
        return "may have finished after the chosen revision";
    }
    if (o->pod_unsettled && !plan_stays(p, o)) {
        return "has a Pod that still exists or may have finished";
    }
    if (job_failed(o->last)) {
        return "failed later, perhaps because its Pods were deleted";
    }
    /* A CronJob knows its running Jobs only from its status. */
    if (cron != NULL && (json_tree_is(cron->past, "spec.concurrencyPolicy", "Forbid") ||
                         json_tree_is(cron->past, "spec.concurrencyPolicy", "Replace"))) {
        return "could overlap with the next run of its CronJob";
    }
    return NULL;
}

static void remove_uid_labels(struct json_tree *labels)
{
    json_tree_remove(labels, "controller-uid");
    json_tree_remove(labels, "batch.kubernetes.io/controller-uid");
}

/* The next deployment would run a missing Job again. So it returns suspended, and a script resumes it once it has its status. */
static void keep_finished(struct plan *p, struct plan_object *o, const struct json_tree *end)
{
    struct json_tree *spec = json_tree_get(o->past, "spec");
    if (p->script && (has_condition(end, "Complete") || has_condition(end, "Failed"))) {
        struct json_tree *status = plan_json(p, "{}"), *resumption = plan_json(p, "{\"spec\":{\"suspend\":false}}");
        json_tree_set(p->arena, status, "status", json_tree_get(end, "status"));
        json_tree_set(p->arena, json_tree_get(resumption, "spec"), "suspend", json_tree_get(spec, "suspend"));
        plan_step_if_ours(p, o, STAGE_WORKLOADS,
                          arena_printf(p->arena, "%s --subresource=status && %s", plan_amend(p, o, status),
                                       plan_amend(p, o, resumption)));
    } else {
        PLAN_WARN(p, o, "had finished, and returns suspended, so that no deployment runs it again");
    }
    json_tree_set(p->arena, spec, "suspend", plan_json(p, "true"));
}

void plan_job(struct plan *p, struct plan_object *o)
{
    struct json_tree *spec = json_tree_get(o->past, "spec");
    const bool finished = job_succeeded(o->past) || job_failed(o->past);
    const struct json_tree *end = job_succeeded(o->last) ? o->last : o->past;
    const bool has_ended = finished || job_succeeded(o->last);
    if (has_ended && json_tree_is(plan_controller_reference(o), "kind", "CronJob")) { /* it is in no manifest */
        leave_finished(p, o, finished);
        return;
    }
    if (!json_tree_is(spec, "manualSelector", "true")) {
        /* A Job without labels gets those of its template, with the new UID. */
        if (plan_same(p->arena, json_tree_at(o->past, "metadata.labels"),
                      json_tree_at(spec, "template.metadata.labels"))) {
            json_tree_remove(json_tree_get(o->past, "metadata"), "labels");
        }
        json_tree_remove(spec, "selector");
        remove_uid_labels(json_tree_at(spec, "template.metadata.labels"));
        remove_uid_labels(json_tree_at(o->past, "metadata.labels"));
    }
    if (has_ended) {
        keep_finished(p, o, end);
        return;
    }
    const char *reason = reason_to_suspend(p, o);
    if (reason != NULL) {
        json_tree_set(p->arena, spec, "suspend", plan_json(p, "true"));
        PLAN_WARN(p, o,
                  "%s, so it returns suspended. To run it from the start:\n"
                  "  kubectl patch %s -p '{\"spec\":{\"suspend\":false}}'",
                  reason, resource_arguments(p->arena, o->id));
    }
}

/* --- Pods without a controller ------------------------------------------------------------------------------------ */

static bool pod_finished(const struct json_tree *pod)
{
    return json_tree_is(pod, "status.phase", "Succeeded") || json_tree_is(pod, "status.phase", "Failed");
}

/* The scheduler's binding leaves no entry in managedFields. */
static bool author_chose_node(const struct json_tree *pod)
{
    for (const struct json_tree *m = json_tree_first(pod, "metadata.managedFields"); m != NULL; m = m->next) {
        if (json_tree_at(m, "fieldsV1.f:spec.f:nodeName") != NULL) {
            return true;
        }
    }
    return false;
}

void plan_pod(struct plan *p, struct plan_object *o)
{
    struct json_tree *spec = json_tree_get(o->past, "spec");
    const bool runs_once =
        json_tree_is(spec, "restartPolicy", "Never") || json_tree_is(spec, "restartPolicy", "OnFailure");
    /* The kubelet also gives a final phase to a Pod that it stops for a deletion. */
    const bool unclear = o->last == NULL || (pod_finished(o->last) && plan_is_terminating(o->last));
    if (pod_finished(o->past) || (runs_once && !unclear && pod_finished(o->last))) {
        leave_finished(p, o, pod_finished(o->past));
    } else if (runs_once && unclear && !plan_is_named(p, o->id)) {
        o->outcome = PLAN_FINISHED;
        PLAN_WARN(p, o,
                  "may have finished after the chosen revision, and is skipped. To run it again, pass --resource %s",
                  resource_arguments(p->arena, o->id));
    }
    if (!author_chose_node(o->past)) {
        json_tree_remove(spec, "nodeName");
    }
    json_tree_remove(spec, "priority");            /* admission refuses one that its class no longer has */
    json_tree_remove(spec, "ephemeralContainers"); /* not allowed in a new Pod */
}
