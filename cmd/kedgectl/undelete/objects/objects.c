/* undelete for Kubernetes objects: its arguments, the reading that its plan needs, and its report. */
#include "cmd/kedgectl/undelete/objects/objects.h"

#include "base/text/gotext.h"
#include "base/text/redact.h"
#include "cmd/kedgectl/undelete/objects/plan.h"
#include "cmd/kedgectl/undelete/objects/target.h"
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

bool objects_requested(const struct cli_call *call)
{
    return cli_given(call, "namespace") || cli_given(call, "resource");
}

static struct object_id typed_selection(const struct cli_call *call)
{
    const char *resource = cli_string(call, "resource"), *slash = strchr(resource, '/');
    return (struct object_id){bytes_of(resource, strcspn(resource, "/")), bytes_str(cli_string(call, "namespace")),
                              bytes_str(slash != NULL ? slash + 1 : "")};
}

int objects_parse(struct cli_call *call, struct undelete *u)
{
    const char *name = cli_string(call, "namespace"), *resource = cli_string(call, "resource");
    const char *flag = cli_given(call, "resource") ? "--resource" : "--namespace", *slash = strchr(resource, '/');
    if (cli_given(call, "namespace") &&
        (*name == '\0' || name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0')) {
        return cli_fail(CLI_BAD_ARGS, "--namespace takes a name of lowercase letters, digits and hyphens, not %s",
                        gotext_quoted(u->arena, name));
    }
    if (cli_given(call, "resource") &&
        (*resource == '\0' || slash == resource || resource[strcspn(resource, ",/")] == ',' ||
         (slash != NULL && (slash[1] == '\0' || strchr(slash + 1, '/') != NULL)))) {
        return cli_fail(CLI_BAD_ARGS, "--resource takes one TYPE or TYPE/NAME, such as deployment/web, not %s",
                        gotext_quoted(u->arena, resource));
    }
    if (call->arg_count != 0 || cli_bool(call, "prefix")) {
        return cli_fail(CLI_BAD_ARGS,
                        "pass either %s or a key or prefix, not both. For one object, pass --resource TYPE/NAME", flag);
    }
    if (cli_bool(call, "dry-run") || cli_bool(call, "force")) {
        return cli_fail(CLI_BAD_ARGS, "%s only prints objects for \"kubectl create -f -\". Omit --%s", flag,
                        cli_bool(call, "force") ? "force" : "dry-run, and leave out kubectl to see them first");
    }
    u->range = arena_printf(u->arena, "namespace \"%s\"", name);
    if (*resource != '\0') {
        const char *quoted = gotext_quoted(u->arena, resource);
        u->range = *name == '\0' ? quoted : arena_printf(u->arena, "%s in %s", quoted, u->range);
    }
    return CLI_OK;
}

/* --- making the plan ---------------------------------------------------------------------------------------------- */

/* A dependent is gone by now, or is still terminating, as claims do for as long as their Pods run. */
static bool is_candidate(const struct plan *p, const struct source_key *k)
{
    return k->past.created != 0 && (k->past.created != k->live.created || plan_covers(p, k->id) ||
                                    resource_is(k->id, "persistentvolumeclaims") || resource_is(k->id, "namespaces"));
}

static bool is_needed(const struct plan *p, const struct source_key *k)
{
    return plan_needs(p, k->id);
}

static bool is_witness(const struct plan *p, const struct source_key *k)
{
    return plan_may_run_job(p, k->id);
}

static int add_objects(struct object_source *s, struct plan *p,
                       bool (*wanted)(const struct plan *p, const struct source_key *k))
{
    for (struct source_key *k = s->keys; k != NULL; k = k->next) {
        k->wanted = !k->loaded && !resource_is_transient(k->id) && wanted(p, k);
    }
    int status = source_load(s);
    for (struct source_key *k = s->keys; k != NULL && status == CLI_OK; k = k->next) {
        if (!k->wanted) {
            continue;
        }
        const struct kubernetes_object past = source_decode(s, k, k->past);
        k->loaded = true;
        plan_add(p, (struct plan_object){.key = k->key,
                                         .id = k->id,
                                         .created = k->past.created,
                                         .past = past.tree,
                                         .live = source_decode(s, k, k->live).tree,
                                         .error = past.tree == NULL  ? past.error
                                                  : past.only_status ? NULL
                                                                     : past.warning,
                                         .exists = k->live.created != 0,
                                         .untouched = k->live.created != 0 && k->live.created == k->past.created});
    }
    return status;
}

static int read_last(const struct object_source *s, struct plan_object *o)
{
    const struct source_key *k = source_find(s, o->id);
    struct source_version last = o->untouched ? k->live : (struct source_version){0};
    int status = k->last_deletion > s->u->revision ? source_get(s, k, k->last_deletion - 1, &last) : CLI_OK;
    /* A later object of the same name says nothing about how this one ended. */
    o->last = last.created == o->created || o->created == 0 ? source_decode(s, k, last).tree : NULL;
    return status;
}

static int make_plan(struct object_source *s, struct plan *p)
{
    int status = source_list(s);
    status = status != CLI_OK ? status : add_objects(s, p, is_candidate);
    plan_select(p);
    status = status != CLI_OK ? status : add_objects(s, p, is_witness);
    for (struct plan_object *o = p->objects; o != NULL && status == CLI_OK; o = o->next) {
        status = plan_needs_last(p, o) ? read_last(s, o) : CLI_OK;
    }
    plan_list_needs(p);
    status = status != CLI_OK ? status : add_objects(s, p, is_needed);
    plan_settle(p);
    return status;
}

static int check_plan(const struct undelete *u, const struct plan *p)
{
    bool existed = false, missed = false;
    for (const struct plan_object *o = p->objects; o != NULL; o = o->next) {
        existed |= o->selected && resource_matches(p->selection, o->id);
        missed |= o->selected && (!o->untouched || o->outcome != PLAN_EXISTS);
    }
    if (!existed || !missed) {
        return cli_fail(CLI_ERROR,
                        "%s %s revision %" PRId64 ". Check the name, and pass --at with a time before the deletion",
                        u->range, existed ? "was not deleted after" : "did not exist at", u->revision);
    }
    if (p->truncated != NULL && !p->allow_incomplete) {
        return cli_fail(CLI_ERROR,
                        "%s was already being deleted at revision %" PRId64 ", so objects may be missing. Pass an "
                        "earlier --at or --revision. To print what was left, add --allow-incomplete",
                        resource_arguments(u->arena, p->truncated->id), u->revision);
    }
    return CLI_OK;
}

/* --- the report --------------------------------------------------------------------------------------------------- */

static void print_notes(const struct plan *p)
{
    for (const struct plan_note *note = p->notes; note != NULL; note = note->next) {
        if (note->command == NULL) {
            kubernetes_warn(note->object->key, note->text);
        } else if (note->text != NULL && !p->script) {
            kubernetes_warn(note->object->key,
                            arena_printf(p->arena, "%s. Use --script, or run:\n  %s", note->text, note->command));
        }
    }
    if (p->orphans > 0 && !p->script) {
        fprintf(stderr,
                "Warning: without --script, owned objects (%zu) lose their ownerReferences, and an operator may not "
                "adopt them\n",
                p->orphans);
    }
    if (p->applied > 0 && !p->script) {
        fprintf(stderr,
                "Warning: without --script, applied objects (%zu) lose their field managers. The next kubectl apply "
                "removes no field, and a server-side apply or Helm 4 may need --force-conflicts\n",
                p->applied);
    }
}

static void print_summary(const struct object_source *s, const struct plan *p)
{
    const struct undelete *u = s->u;
    const size_t *counts = p->counts;
    size_t transient = 0;
    for (const struct source_key *k = s->keys; k != NULL; k = k->next) {
        transient += k->past.created != 0 && resource_is_transient(k->id) && plan_covers(p, k->id);
    }
    fprintf(stderr,
            "Printed %zu object%s of %s from revision %" PRId64 "%s%s. Skipped: %zu that a controller creates again, "
            "%zu Events and Leases, %zu finished, %zu existing.\n",
            counts[PLAN_CREATE], counts[PLAN_CREATE] == 1 ? "" : "s", u->range, u->revision, s->is_backup ? " of " : "",
            redact_url(u->arena, u->from), counts[PLAN_GENERATED], transient, counts[PLAN_FINISHED],
            counts[PLAN_EXISTS]);
}

static int fail_unreadable(const struct plan *p, bool withheld)
{
    const size_t count = p->counts[PLAN_UNREADABLE];
    const char *flag = withheld ? ". To print the script anyway, add --allow-incomplete" : "";
    for (const struct plan_object *o = p->objects; o != NULL; o = o->next) {
        if (o->outcome == PLAN_UNREADABLE && o->past != NULL) {
            flag = ". To print objects without their unknown fields, add --allow-incomplete";
        }
    }
    return cli_fail(
        CLI_ERROR,
        "%s %zu object%s that could not be decoded. Follow the warnings above, or use a second API server: see "
        "docs/reference/encrypted-objects.md%s",
        withheld ? "printed nothing, because the script would lack" : "the output lacks", count, count == 1 ? "" : "s",
        flag);
}

/* The script has Secrets in plain text, and a shell usually creates a file that everyone can read. */
static void protect_output(void)
{
    struct stat st;
    if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode) && fchmod(STDOUT_FILENO, st.st_mode & S_IRWXU) != 0) {
        perror("Warning: the script may contain Secrets, and its file cannot be made private");
    }
}

static int print_plan(const struct object_source *s, const struct plan *p)
{
    struct undelete *u = s->u;
    const bool unreadable = p->counts[PLAN_UNREADABLE] > 0;
    print_notes(p);
    if (p->script && unreadable && !p->allow_incomplete) { /* an operator would replace a missing Secret */
        return fail_unreadable(p, true);
    }
    if (!unreadable && p->counts[PLAN_CREATE] + p->counts[PLAN_EXISTS] == 0) {
        return cli_fail(CLI_ERROR,
                        "nothing to restore for %s: %s. To read an old object, use \"kedgectl get KEY --rev %" PRId64
                        " -w kubernetes\"",
                        u->range,
                        p->counts[PLAN_FINISHED] > 0 ? "finished work would run again"
                                                     : "a controller creates such objects",
                        u->revision);
    }
    if (p->script) {
        protect_output();
    }
    u->printed_objects = true;
    plan_print(&u->session.printer.out, p);
    printer_flush(&u->session.printer);
    if (ferror(stdout)) {
        return cli_fail(CLI_ERROR, "cannot write the objects to standard output");
    }
    print_summary(s, p);
    return unreadable ? fail_unreadable(p, false) : CLI_OK;
}

int objects_undelete(struct undelete *u)
{
    const enum print_format format = u->session.printer.format;
    if (format != PRINT_SIMPLE && format != PRINT_JSON && format != PRINT_KUBERNETES) {
        return cli_fail(CLI_BAD_FEATURE, "undelete always prints JSON for Kubernetes objects. Omit --write-out");
    }
    struct object_id selection = typed_selection(u->session.call);
    struct object_source source;
    struct plan plan;
    int status = source_open(&source, u, selection);
    status = status != CLI_OK ? status : target_find(&source, &selection);
    plan_init(&plan, u->arena, selection);
    plan.offline = source.offline;
    plan.script = cli_bool(u->session.call, "script");
    plan.allow_incomplete = cli_bool(u->session.call, "allow-incomplete");
    status = status != CLI_OK ? status : make_plan(&source, &plan);
    status = status != CLI_OK ? status : check_plan(u, &plan);
    status = status != CLI_OK || undelete_has_aim(u) ? status : target_warn_earlier(&source, &plan);
    status = status != CLI_OK ? status : print_plan(&source, &plan);
    plan_free(&plan);
    source_close(&source);
    return status;
}
