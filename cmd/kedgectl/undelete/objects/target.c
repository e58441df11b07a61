/* Kubernetes first gives a Namespace, a CRD or an owner a deletionTimestamp, then deletes what belongs to it, and
 * removes it last. So the revision that has everything is the one before the deletionTimestamp. */
#include "cmd/kedgectl/undelete/objects/target.h"

#include "base/text/redact.h"
#include "cmd/kedgectl/undelete/objects/plan.h"
#include <inttypes.h>
#include <stdio.h>

/* Whether the key was deleted after the end of the backup, or the cluster cannot say. */
static bool outlives_backup(const struct source_key *k)
{
    return k->versions != NULL && k->versions->created != 0 && k->versions->created != k->live.created;
}

/* --- the resource and the object ---------------------------------------------------------------------------------- */

static int has_name(const struct object_source *s, struct object_id id, struct bytes typed, bool *out)
{
    const struct source_key *crd = source_find(s, resource_definition_of(s->u->arena, id));
    struct source_version v = {0};
    int status = crd == NULL ? CLI_OK : source_get(s, crd, s->end, &v);
    if (status == CLI_OK && crd != NULL && v.created == 0 && crd->last_deletion > s->compacted) {
        status = source_get(s, crd, crd->last_deletion - 1, &v);
    }
    *out = resource_has_name(id.resource, source_decode(s, crd, v).tree, typed);
    return status;
}

/* A name that only this resource has: kubectl writes the core group as "v1.". */
static const char *full_name(struct arena *arena, struct bytes resource)
{
    const char *name = resource_name(arena, resource), *core = arena_printf(arena, "%s.v1.", name);
    return strchr(name, '.') != NULL                            ? name
           : resource_has_name(resource, NULL, bytes_str(core)) ? core
                                                                : arena_printf(arena, "%s.GROUP.k8s.io", name);
}

static int find_resource(const struct object_source *s, struct object_id *selection)
{
    struct arena *arena = s->u->arena;
    const struct bytes typed = selection->resource;
    const char *choices = "";
    size_t count = 0;
    struct keymap seen;
    int status = CLI_OK;
    keymap_init(&seen, 0);
    for (const struct source_key *k = s->keys; k != NULL && status == CLI_OK; k = k->next) {
        bool matches = false;
        if (keymap_find(&seen, k->id.resource) == NULL) {
            keymap_insert(&seen, arena_zalloc(arena, sizeof(struct keymap_node)), k->id.resource);
            status = has_name(s, k->id, typed, &matches);
        }
        if (matches) {
            count++;
            choices = arena_printf(arena, "%s\n  %s", choices, full_name(arena, k->id.resource));
            selection->resource = k->id.resource;
            selection->namespace = k->id.namespace.len > 0 ? selection->namespace : k->id.namespace;
        }
    }
    keymap_free(&seen);
    if (status != CLI_OK) {
        return status;
    }
    if (count == 0) {
        return cli_fail(
            CLI_ERROR,
            "found no objects of a resource named %s. Check the name with \"kubectl api-resources\". For an "
            "older deletion, pass --from with a backup, and --at with a time before it",
            resource_word(arena, typed));
    }
    if (count > 1) {
        return cli_fail(CLI_ERROR, "several resources are named %s. Use one of these:%s", resource_word(arena, typed),
                        choices);
    }
    if (selection->namespace.len < s->focus.namespace.len) {
        return cli_fail(CLI_BAD_ARGS, "%s are cluster-scoped. Omit --namespace",
                        resource_name(arena, selection->resource));
    }
    return resource_is_transient(*selection) ? cli_fail(CLI_BAD_ARGS, "Events and Leases are never restored") : CLI_OK;
}

static int find_namespace(const struct object_source *s, struct object_id *selection)
{
    const struct object_id pattern = *selection;
    const char *choices = "";
    size_t count = 0;
    for (const struct source_key *k = s->keys; k != NULL; k = k->next) {
        if (resource_matches(pattern, k->id) && (k->last_deletion != 0 || outlives_backup(k))) {
            *selection = k->id;
            if (++count <= 10) {
                choices = arena_printf(s->u->arena, "%s\n  --namespace %s", choices,
                                       resource_word(s->u->arena, k->id.namespace));
            }
        }
    }
    return count <= 1 ? CLI_OK
                      : cli_fail(CLI_ERROR, "%s matches objects in %zu namespaces. Add one, such as:%s", s->u->range,
                                 count, choices);
}

/* --- the revision ------------------------------------------------------------------------------------------------- */

/* Moves *revision back for as long as the object has a deletionTimestamp. */
static int skip_termination(const struct object_source *s, const struct source_key *k, int64_t *revision)
{
    while (k != NULL) {
        struct source_version v;
        int status = source_get(s, k, *revision, &v);
        if (status != CLI_OK) {
            return status;
        }
        const struct kubernetes_object object = source_decode(s, k, v);
        if (object.error != NULL) {
            return cli_fail(CLI_ERROR, "%s %s", resource_arguments(s->u->arena, k->id), object.error);
        }
        if (!plan_is_terminating(object.tree) || v.revision <= 1) {
            break;
        }
        *revision = v.revision - 1;
    }
    return CLI_OK;
}

static int rewind_deletion(const struct object_source *s, const struct source_key *k, int64_t *revision)
{
    const struct source_key *namespace = source_find(s, resource_namespace_of(k->id));
    const struct source_key *crd = source_find(s, resource_definition_of(s->u->arena, k->id));
    int status = skip_termination(s, k, revision);
    status = status != CLI_OK ? status : skip_termination(s, namespace, revision);
    return status != CLI_OK ? status : skip_termination(s, crd, revision);
}

/* Sets *revision to the one before the object's latest deletion began, or to 0 if the source has none. */
static int find_deletion(const struct object_source *s, const struct source_key *k, int64_t *revision)
{
    *revision = s->end;
    int status = skip_termination(s, k, revision);
    if (*revision == s->end) {
        *revision = k != NULL && k->last_deletion != 0 ? k->last_deletion - 1 : 0;
    }
    return status != CLI_OK || k == NULL || *revision == 0 ? status : rewind_deletion(s, k, revision);
}

static int fail_no_deletion(const struct object_source *s)
{
    const struct undelete *u = s->u;
    if (!s->is_backup) {
        return cli_fail(
            CLI_ERROR,
            "the server's history has no deletion for %s. Check the name. If the deletion is compacted, add "
            "--from with a snapshot file, a backup directory or an s3:// destination",
            u->range);
    }
    return cli_fail(CLI_ERROR,
                    "%s does not have %s before its deletion in revisions %" PRId64 " to %" PRId64
                    ". Check the name, or use an older snapshot",
                    redact_url(u->arena, u->from), u->range, s->compacted, s->end);
}

static void warn_end_of_backup(const struct undelete *u)
{
    fprintf(stderr, "Warning: %s still exists at the end of %s. Any later changes are not included\n", u->range,
            redact_url(u->arena, u->from));
}

static int choose_for_object(const struct object_source *s, const struct source_key *k)
{
    struct undelete *u = s->u;
    int status = find_deletion(s, k, &u->revision);
    if (status != CLI_OK) {
        return status;
    }
    if (k == NULL || (u->revision == 0 && k->versions == NULL)) {
        return fail_no_deletion(s);
    }
    if (u->revision == 0) {
        u->revision = s->end;
        warn_end_of_backup(u);
        return rewind_deletion(s, k, &u->revision);
    }
    if (outlives_backup(k) && k->versions->created > u->revision) {
        return cli_fail(CLI_ERROR,
                        "%s was deleted and then created again in %s. Pass one of these:\n"
                        "  --revision %" PRId64 "  for its state before that deletion\n"
                        "  --revision %" PRId64 "  for its state at the end of the backup",
                        u->range, redact_url(u->arena, u->from), u->revision, s->end);
    }
    if (k->first_deletion != 0 && k->first_deletion <= u->revision) {
        fprintf(stderr, "Warning: %s was deleted more than once. To undo an earlier deletion instead, pass --at\n",
                u->range);
    }
    return CLI_OK;
}

/* Nothing shows where a series of separate deletions began, so the user has to say. */
static int choose_for_resource(const struct object_source *s, struct object_id selection)
{
    struct undelete *u = s->u;
    const struct source_key *latest = NULL;
    int64_t first = INT64_MAX, last = 0;
    int status = find_deletion(s, source_find(s, resource_definition_of(u->arena, selection)), &u->revision);
    for (const struct source_key *k = s->keys; k != NULL; k = k->next) {
        const int64_t deletion = outlives_backup(k) ? s->end + 1 : k->last_deletion;
        if (deletion != 0 && resource_matches(selection, k->id)) {
            first = deletion < first ? deletion : first;
            latest = deletion > last ? k : latest;
            last = deletion > last ? deletion : last;
        }
    }
    if (status != CLI_OK || u->revision != 0) {
        return status;
    }
    if (latest == NULL) {
        return fail_no_deletion(s);
    }
    u->revision = last - 1;
    status = rewind_deletion(s, latest, &u->revision);
    if (status == CLI_OK && first <= u->revision) {
        return cli_fail(CLI_ERROR,
                        "there are several deletions for %s. Name one object, or pass one of these:\n"
                        "  --revision %" PRId64 "  for the objects that existed before the first deletion\n"
                        "  --revision %" PRId64 "  to undo only the latest",
                        u->range, first - 1, u->revision);
    }
    if (status == CLI_OK && u->revision == s->end) {
        warn_end_of_backup(u);
    }
    return status;
}

int target_find(const struct object_source *s, struct object_id *selection)
{
    int status = CLI_OK;
    if (selection->resource.len == 0) {
        *selection = resource_namespace_of(*selection);
    } else {
        status = find_resource(s, selection);
        status = status != CLI_OK || selection->name.len == 0 ? status : find_namespace(s, selection);
    }
    if (status != CLI_OK || undelete_has_aim(s->u)) {
        return status;
    }
    status =
        selection->name.len > 0 ? choose_for_object(s, source_find(s, *selection)) : choose_for_resource(s, *selection);
    if (status != CLI_OK) {
        fprintf(stderr, "To choose the point in time yourself, pass --at with a time before the deletion.\n");
    }
    return status;
}
