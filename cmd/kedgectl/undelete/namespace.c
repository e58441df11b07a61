/* undelete --namespace: its arguments, which objects it prints, and in what form. */
#include "cmd/kedgectl/undelete/namespace.h"

#include "base/text/gotext.h"
#include "base/text/redact.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct counts {
    size_t printed, transient, controlled, failed;
    bool incomplete; /* --allow-incomplete would have printed one of the failed objects */
};

int namespace_parse(struct cli_call *call, struct undelete *u)
{
    const char *name = cli_string(call, "namespace");
    if (*name == '\0' || name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0') {
        return cli_fail(CLI_BAD_ARGS, "--namespace takes a name of lowercase letters, digits and hyphens, not %s",
                        gotext_quoted(u->arena, name));
    }
    if (call->arg_count != 0 || cli_bool(call, "prefix")) {
        return cli_fail(CLI_BAD_ARGS, "pass either --namespace or a key or prefix, not both");
    }
    if (cli_bool(call, "dry-run") || cli_bool(call, "force")) {
        return cli_fail(CLI_BAD_ARGS, "--namespace only prints objects for \"kubectl create -f -\". Omit --%s",
                        cli_bool(call, "force") ? "force" : "dry-run, and leave out kubectl to see them first");
    }
    u->range = arena_printf(u->arena, "namespace \"%s\"", name);
    return CLI_OK;
}

/* --- choosing the objects ----------------------------------------------------------------------------------------- */

/* Goes by the key, because the value may be encrypted. A custom resource's key starts with its group. */
static bool is_transient(struct bytes key)
{
    return bytes_has_prefix(key, bytes_str(NAMESPACE_REGISTRY "events/")) ||
           bytes_has_prefix(key, bytes_str(NAMESPACE_REGISTRY "leases/"));
}

static void take_key(struct namespace_recovery *n, const struct undelete_key *key, struct counts *counts)
{
    if (is_transient(key->key)) {
        counts->transient++;
        return;
    }
    const struct kubernetes_object decoded =
        kubernetes_decode(n->u->arena, n->u->session.printer.keys, key->key, key->value);
    struct json_tree *metadata = json_tree_get(decoded.tree, "metadata");
    if (decoded.tree == NULL || metadata == NULL || metadata->type != JSON_TREE_OBJECT) {
        kubernetes_warn(key->key, decoded.tree == NULL ? decoded.error : "has no metadata");
        counts->failed++;
        return;
    }
    /* The key of a cluster-scoped custom resource has its resource where the namespace would be. */
    if (!bytes_equal(key->key, n->key) &&
        !bytes_equal(json_tree_get_string(metadata, "namespace"), bytes_str(n->name))) {
        return;
    }
    if (decoded.warning != NULL && !decoded.only_status) {
        kubernetes_warn(key->key, decoded.warning);
        if (!cli_bool(n->u->session.call, "allow-incomplete")) {
            counts->failed++;
            counts->incomplete = true;
            return;
        }
    }
    struct namespace_object *object = &n->objects[n->count++];
    *object =
        (struct namespace_object){.key = key->key, .created = key->created, .tree = decoded.tree, .metadata = metadata};
    const struct bytes uid = json_tree_get_string(metadata, "uid");
    if (uid.len > 0 && keymap_find(&n->by_uid, uid) == NULL) {
        keymap_insert(&n->by_uid, &object->node, uid);
    }
}

/* Admission accepted the objects in this order, such as a ServiceAccount before the Pod that uses it. */
static int by_creation(const void *a, const void *b)
{
    const struct undelete_key *x = a, *y = b;
    return x->created != y->created ? (x->created > y->created) - (x->created < y->created)
                                    : bytes_compare(x->key, y->key);
}

/* Puts the Namespace first, and its objects in the order of their creation. */
static int take_keys(struct namespace_recovery *n, struct counts *counts)
{
    struct undelete *u = n->u;
    size_t own = 0;
    while (own < u->keys.count && !bytes_equal(u->keys.items[own].key, n->key)) {
        own++;
    }
    if (own == u->keys.count) {
        return cli_fail(CLI_ERROR,
                        "%s did not exist at revision %" PRId64 " (there is no key %.*s). Check the name, and pass "
                        "--at with a time before the deletion",
                        u->range, u->revision, (int)n->key.len, n->key.data);
    }
    u->keys.items[own].created = INT64_MIN;
    qsort(u->keys.items, u->keys.count, sizeof *u->keys.items, by_creation);
    n->objects = arena_alloc(u->arena, u->keys.count * sizeof *n->objects);
    for (size_t i = 0; i < u->keys.count; i++) {
        take_key(n, &u->keys.items[i], counts);
    }
    if (n->count > 0 && bytes_equal(n->objects[0].key, n->key) && namespace_is_terminating(n->objects[0].tree) &&
        !cli_bool(u->session.call, "allow-incomplete")) {
        return cli_fail(CLI_ERROR,
                        "%s was already being deleted at revision %" PRId64 ", so objects may be missing. Pass an "
                        "earlier --at or --revision. To print what was left, add --allow-incomplete",
                        u->range, u->revision);
    }
    return CLI_OK;
}

/* --- printing them ------------------------------------------------------------------------------------------------ */

static bool has_text(const struct json_tree *tree, const char *name, const char *text)
{
    return bytes_equal(json_tree_get_string(tree, name), bytes_str(text));
}

/* kubectl reports success for these objects, or a harmless error, although they do not come back as they were. */
static const char *pitfall_of(const struct namespace_object *object)
{
    const struct json_tree *tree = object->tree;
    if (!has_text(tree, "apiVersion", "v1")) {
        return NULL;
    }
    if (has_text(tree, "kind", "PersistentVolumeClaim") &&
        json_tree_get_string(json_tree_get(tree, "spec"), "volumeName").len > 0) {
        return "was bound, and is Lost until you remove spec.claimRef from its PersistentVolume";
    }
    if (has_text(tree, "kind", "Secret") && has_text(tree, "type", "kubernetes.io/service-account-token")) {
        return "is a token of the old ServiceAccount, so Kubernetes deletes it again. Create a new token";
    }
    if (has_text(tree, "kind", "ServiceAccount") && has_text(object->metadata, "name", "default") &&
        json_tree_get(tree, "imagePullSecrets") != NULL) {
        return "may exist already, without its imagePullSecrets. If kubectl says so, add them again";
    }
    return NULL;
}

static void print_object(struct printer *p, struct namespace_object *object)
{
    static const char *const assigned[] = {"uid", "resourceVersion", "managedFields", "deletionTimestamp",
                                           "deletionGracePeriodSeconds"};
    const char *pitfall = pitfall_of(object);
    if (pitfall != NULL) {
        kubernetes_warn(object->key, pitfall);
    }
    json_tree_remove(object->tree, "status");
    for (size_t i = 0; i < sizeof assigned / sizeof assigned[0]; i++) {
        json_tree_remove(object->metadata, assigned[i]);
    }
    json_tree_print(&p->out, object->tree);
    buffer_append(&p->out, "\n", 1);
    printer_flush(p);
}

static int print_objects(struct namespace_recovery *n, struct counts *counts)
{
    struct namespace_object **chosen = arena_alloc(n->u->arena, (n->count + 1) * sizeof(struct namespace_object *));
    for (size_t i = 0; i < n->count; i++) {
        if (!bytes_equal(n->objects[i].key, n->key) && namespace_has_controller(n, &n->objects[i])) {
            counts->controlled++;
            if (namespace_has_custom_controller(n, &n->objects[i])) {
                kubernetes_warn(n->objects[i].key,
                                "is skipped. It returns only if the operator of its owner creates it");
            }
        } else {
            chosen[counts->printed++] = &n->objects[i];
        }
    }
    int status = namespace_remove_owners(n, chosen, counts->printed);
    for (size_t i = 0; i < counts->printed && status == CLI_OK; i++) {
        print_object(&n->u->session.printer, chosen[i]);
    }
    return ferror(stdout) ? cli_fail(CLI_ERROR, "cannot write the objects to standard output") : status;
}

static int report(const struct undelete *u, const struct counts *counts)
{
    fprintf(stderr,
            "Printed %zu object%s of %s from revision %" PRId64 "%s%s. Skipped: %zu that a controller creates again, "
            "%zu Events and Leases.\n",
            counts->printed, counts->printed == 1 ? "" : "s", u->range, u->revision, *u->from != '\0' ? " of " : "",
            redact_url(u->arena, u->from), counts->controlled, counts->transient);
    if (counts->failed == 0) {
        return CLI_OK;
    }
    return cli_fail(CLI_ERROR,
                    "the output lacks %zu object%s that could not be decoded. Recover %s with a second API server: see "
                    "docs/guides/restore.md%s",
                    counts->failed, counts->failed == 1 ? "" : "s", counts->failed == 1 ? "it" : "them",
                    counts->incomplete ? ". To print objects without their unknown fields, add --allow-incomplete"
                                       : "");
}

int namespace_undelete(struct undelete *u)
{
    const enum print_format format = u->session.printer.format;
    if (format != PRINT_SIMPLE && format != PRINT_JSON && format != PRINT_KUBERNETES) {
        return cli_fail(CLI_BAD_FEATURE, "--namespace always prints JSON. Omit --write-out");
    }
    struct counts counts = {0};
    struct namespace_recovery n = {.u = u, .name = cli_string(u->session.call, "namespace")};
    n.key = bytes_str(arena_printf(u->arena, NAMESPACE_REGISTRY "namespaces/%s", n.name));
    keymap_init(&n.by_uid, 0);
    int status = namespace_read(&n);
    status = status != CLI_OK ? status : take_keys(&n, &counts);
    status = status != CLI_OK ? status : print_objects(&n, &counts);
    keymap_free(&n.by_uid);
    return status != CLI_OK ? status : report(u, &counts);
}
