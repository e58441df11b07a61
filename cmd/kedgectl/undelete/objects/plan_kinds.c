/* The kinds that the API server would not take back as they were stored: Services, accounts and tokens. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

/* --- Services ----------------------------------------------------------------------------------------------------- */

void plan_reserve_addresses(struct plan *p, const struct plan_object *service)
{
    const struct json_tree *spec = json_tree_get(service->live, "spec");
    for (const struct json_tree *ip = json_tree_first(spec, "clusterIPs"); ip != NULL; ip = ip->next) {
        if (!bytes_equal(ip->text, bytes_str("None"))) {
            plan_remember(p, &p->taken_addresses, ip->text);
        }
    }
    for (const struct json_tree *port = json_tree_first(spec, "ports"); port != NULL; port = port->next) {
        plan_remember(p, &p->taken_addresses, json_tree_text(port, "nodePort"));
    }
    plan_remember(p, &p->taken_addresses, json_tree_text(spec, "healthCheckNodePort"));
}

static bool give_up_if_taken(struct plan *p, struct plan_object *o, struct json_tree *parent, const char *field,
                             struct bytes value)
{
    if (keymap_find(&p->taken_addresses, value) == NULL) {
        return false;
    }
    json_tree_remove(parent, field);
    PLAN_WARN(p, o, "gets a new %s, because another Service has %s now. Update whatever uses the old one", field,
              resource_word(p->arena, value));
    return true;
}

/* Clients and firewalls may know the old addresses, so a Service keeps those that are free. */
void plan_service(struct plan *p, struct plan_object *o)
{
    struct json_tree *spec = json_tree_get(o->past, "spec");
    if (plan_stays(p, o)) {
        return; /* it holds them itself */
    }
    for (const struct json_tree *ip = json_tree_first(spec, "clusterIPs"); ip != NULL; ip = ip->next) {
        if (give_up_if_taken(p, o, spec, "clusterIP", ip->text)) {
            json_tree_remove(spec, "clusterIPs");
        }
    }
    for (struct json_tree *port = json_tree_first(spec, "ports"); port != NULL; port = port->next) {
        give_up_if_taken(p, o, port, "nodePort", json_tree_text(port, "nodePort"));
    }
    give_up_if_taken(p, o, spec, "healthCheckNodePort", json_tree_text(spec, "healthCheckNodePort"));
    if (json_tree_first(o->past, "status.loadBalancer.ingress") != NULL) {
        PLAN_WARN(p, o, "gets a new load balancer, whose address may differ. Check your DNS records");
    }
}

/* --- ServiceAccounts and their tokens ----------------------------------------------------------------------------- */

void plan_secret(struct plan *p, struct plan_object *o)
{
    if (json_tree_is(o->past, "type", "kubernetes.io/service-account-token")) {
        /* The token controller deletes a Secret with the old account's UID, and fills in what is missing. */
        json_tree_remove(json_tree_at(o->past, "metadata.annotations"), "kubernetes.io/service-account.uid");
        json_tree_remove(json_tree_get(o->past, "data"), "token");
        json_tree_remove(json_tree_get(o->past, "data"), "ca.crt");
        PLAN_WARN(p, o, "gets a new token. Give it to the clients that used the old one");
    }
}

static bool has_settings(const struct json_tree *account)
{
    return json_tree_first(account, "imagePullSecrets") != NULL || json_tree_first(account, "secrets") != NULL ||
           json_tree_get(account, "automountServiceAccountToken") != NULL ||
           json_tree_first(account, "metadata.labels") != NULL ||
           json_tree_first(account, "metadata.annotations") != NULL;
}

static struct json_tree *copy_fields(const struct plan *p, const struct json_tree *from, const char *const *names)
{
    struct json_tree *copy = plan_json(p, "{}");
    for (; *names != NULL; names++) {
        json_tree_set(p->arena, copy, *names, json_tree_get(from, *names));
    }
    return copy;
}

/* A controller races with kubectl to create this account. A server-side apply works whoever wins, and refuses to
 * change a field that somebody else has set. */
bool plan_default_account(struct plan *p, struct plan_object *o)
{
    static const char *const fields[] = {
        "apiVersion", "kind", "imagePullSecrets", "secrets", "automountServiceAccountToken", NULL};
    static const char *const metadata[] = {"name", "namespace", "labels", "annotations", NULL};
    if (!resource_is(o->id, "serviceaccounts") || !bytes_equal(o->id.name, bytes_str("default")) ||
        (o->outcome == PLAN_EXISTS && (has_settings(o->live) || !has_settings(o->past)))) {
        return false;
    }
    struct json_tree *account = copy_fields(p, o->past, fields);
    json_tree_set(p->arena, account, "metadata", copy_fields(p, json_tree_get(o->past, "metadata"), metadata));
    struct plan_note step = {.object = o, .stage = STAGE_ACCOUNTS};
    step.command =
        arena_printf(p->arena, "printf %%s %s | kubectl apply --server-side --field-manager=" PLAN_MANAGER " -f -",
                     plan_shell_json(p, account));
    if (has_settings(o->past)) {
        step.text = "lacks its settings if Kubernetes creates it first. Add them, then replace the Pods that started "
                    "without them";
    }
    plan_note(p, step);
    o->made_by_step = true;
    return true;
}
