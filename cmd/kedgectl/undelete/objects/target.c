/* Kubernetes first gives a Namespace, a CRD or an owner a deletionTimestamp, then deletes what belongs to it, and
 * removes it last. So the revision that has everything is the one before the deletionTimestamp. */
#include "cmd/kedgectl/undelete/objects/target.h"

#include "base/text/redact.h"
#include "cmd/kedgectl/undelete/objects/plan.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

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
    if (count == 0 && s->older_revision != 0) {
        return SOURCE_LACKS_DELETION;
    }
    if (count == 0) {
        return cli_fail(
            CLI_ERROR,
            "found no objects of a resource named %s. Check the name with \"kubectl api-resources\". For an "
            "older deletion, pass --from with a backup, and --at with a time before it%s",
            resource_word(arena, typed), s->parent_hint);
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

/* Moves *revision back for as long as the object has a deletionTimestamp. For a mere `hint`, a version that is compacted or unreadable ends the search without an error. */
static int skip_termination(const struct object_source *s, const struct source_key *k, bool hint, int64_t *revision)
{
    while (k != NULL && !(hint && *revision < s->compacted)) {
        struct source_version v;
        int status = source_get(s, k, *revision, &v);
        if (status != CLI_OK) {
            return status;
        }
        const struct kubernetes_object object = source_decode(s, k, v);
        if (object.error != NULL && !hint) {
            return cli_fail(CLI_ERROR, "%s %s", resource_arguments(s->u->arena, k->id), object.error);
        }
        if (!plan_is_terminating(object.tree) || v.revision <= 1) {
            break;
        }
        *revision = v.revision - 1;
    }
    return CLI_OK;
}

static int rewind_deletion(const struct object_source *s, const struct source_key *k, bool hint, int64_t *revision)
{
    const struct source_key *namespace = source_find(s, resource_namespace_of(k->id));
    const struct source_key *crd = source_find(s, resource_definition_of(s->u->arena, k->id));
    int status = skip_termination(s, k, hint, revision);
    status = status != CLI_OK ? status : skip_termination(s, namespace, hint, revision);
    return status != CLI_OK ? status : skip_termination(s, crd, hint, revision);
}

/* Sets *revision to the one before the object's latest deletion began, or to 0 if the source has none. */
static int find_deletion(const struct object_source *s, const struct source_key *k, int64_t *revision)
{
    *revision = s->end;
    int status = skip_termination(s, k, false, revision);
    if (*revision == s->end) {
        *revision = k != NULL && k->last_deletion != 0 ? k->last_deletion - 1 : 0;
    }
    return status != CLI_OK || k == NULL || *revision == 0 ? status : rewind_deletion(s, k, false, revision);
}

static int fail_no_deletion(const struct object_source *s)
{
    const struct undelete *u = s->u;
    if (!s->is_backup) {
        return cli_fail(CLI_ERROR,
                        "the server's history has no deletion for %s. Check the name. If the deletion is compacted, "
                        "add --from with a snapshot file, a backup directory or an s3:// destination",
                        u->range);
    }
    if (s->older_revision != 0) {
        return SOURCE_LACKS_DELETION;
    }
    if (s->lacks_start) {
        return source_fail_without_start(s);
    }
    return cli_fail(CLI_ERROR,
                    "found no deletion for %s in %s (%s). Check the name. For an older deletion, pass --at with a time "
                    "at which it still existed, or an "
                    "older snapshot%s",
                    u->range, redact_url(u->arena, u->from), undelete_searched(u, s->compacted, s->newest),
                    s->parent_hint);
}

static void warn_end_of_backup(const struct object_source *s)
{
    const struct undelete *u = s->u;
    const char *from = redact_url(u->arena, u->from);
    if (s->steps_back > 0) {
        fprintf(stderr, "Warning: %s has %s only up to revision %" PRId64 ". Any later changes are not included\n",
                from, u->range, s->end);
        return;
    }
    fprintf(stderr,
            "Warning: %s still exists at the end of %s. Any later changes are not included. If it was deleted in the "
            "last minutes, omit --from. If it was deleted and created again, pass --at with an earlier time\n",
            u->range, from);
}

/* Sets *flags to those that undo the deletion of `k` at this revision. */
static int flags_to_undo(const struct object_source *s, const struct source_key *k, int64_t deletion,
                         const char **flags)
{
    int64_t revision = deletion - 1;
    int status = rewind_deletion(s, k, true, &revision);
    *flags = revision < s->compacted ? "--from with a backup, and --at with an earlier time"
                                     : arena_printf(s->u->arena, "--revision %" PRId64, revision);
    return status;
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
        status = rewind_deletion(s, k, false, &u->revision);
        if (status == CLI_OK) {
            warn_end_of_backup(s);
        }
        return status;
    }
    if (outlives_backup(k) && k->versions->created > u->revision) {
        return cli_fail(CLI_ERROR,
                        "%s was deleted and then created again in %s. Pass one of these:\n"
                        "  --revision %" PRId64 "  for its state before that deletion\n"
                        "  --revision %" PRId64 "  for its state at the end of the backup",
                        u->range, redact_url(u->arena, u->from), u->revision, s->end);
    }
    status = source_check_is_latest(s, k, k->id);
    const int64_t earlier = k->last_deletion <= u->revision ? k->last_deletion : k->previous_deletion;
    if (status == CLI_OK && earlier != 0) {
        const char *flags;
        status = flags_to_undo(s, k, earlier, &flags);
        fprintf(stderr, "Warning: %s was deleted more than once. To undo the previous deletion instead, pass %s\n",
                u->range, flags);
    }
    return status;
}

/* Nothing shows where a series of separate deletions began, so the user has to say. */
static int choose_for_resource(const struct object_source *s, struct object_id selection)
{
    struct undelete *u = s->u;
    const struct source_key *latest = NULL;
    int64_t first = INT64_MAX, last = 0;
    const struct source_key *crd = source_find(s, resource_definition_of(u->arena, selection));
    int status = find_deletion(s, crd, &u->revision);
    for (const struct source_key *k = s->keys; k != NULL; k = k->next) {
        const int64_t deletion = outlives_backup(k) ? s->end + 1 : k->last_deletion;
        if (deletion != 0 && resource_matches(selection, k->id)) {
            first = deletion < first ? deletion : first;
            latest = deletion > last ? k : latest;
            last = deletion > last ? deletion : last;
        }
    }
    if (status != CLI_OK) {
        return status;
    }
    if (u->revision != 0) {
        return source_check_is_latest(s, crd, crd->id);
    }
    if (latest == NULL) {
        return fail_no_deletion(s);
    }
    u->revision = last - 1;
    status = rewind_deletion(s, latest, false, &u->revision);
    if (status == CLI_OK && first <= u->revision) {
        return cli_fail(CLI_ERROR,
                        "there are several deletions for %s. Name one object, or pass one of these:\n"
                        "  --revision %" PRId64 "  for the objects that existed before the first deletion\n"
                        "  --revision %" PRId64 "  to undo only the latest",
                        u->range, first - 1, u->revision);
    }
    if (status == CLI_OK && u->revision == s->end) {
        warn_end_of_backup(s);
    }
    return status != CLI_OK ? status : source_check_is_latest(s, latest, selection);
}

static int find_in_state(const struct object_source *s, struct object_id *selection)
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
    if (status > CLI_OK) {
        fprintf(stderr, "To choose the point in time yourself, pass --at with a time before the deletion.\n");
    }
    return status;
}

int target_find(struct object_source *s, struct object_id *selection)
{
    const struct object_id typed = *selection;
    int status = find_in_state(s, selection);
    while (status == SOURCE_LACKS_DELETION || status == SOURCE_LACKS_START) {
        s->lacks_start |= status == SOURCE_LACKS_START;
        *selection = typed;
        status = source_step_back(s);
        if (status == CLI_OK) {
            status = find_in_state(s, selection);
        }
    }
    s->older_revision = 0;
    return status;
}

/* --- what was deleted before the revision ------------------------------------------------------------------------- */

enum { MAX_NAMED = 20 };

static bool was_deleted_earlier(const struct object_source *s, const struct plan *p, const struct source_key *k)
{
    if (k->past.created != 0 || k->last_deletion <= s->compacted || k->last_deletion > s->u->revision ||
        resource_is_transient(k->id) || !plan_covers(p, k->id)) {
        return false;
    }
    const struct source_key *namespace = source_find(s, resource_namespace_of(k->id));
    return namespace == NULL || k->last_deletion > namespace->past.created;
}

/* Controllers delete their own objects of these kinds all the time. */
static int is_routine(const struct object_source *s, const struct source_key *k, bool *out)
{
    struct source_version v = {0};
    int status = CLI_OK;
    if (resource_is(k->id, "pods") || resource_is(k->id, "jobs") || resource_is(k->id, "replicasets") ||
        resource_is(k->id, "controllerrevisions") || resource_is(k->id, "endpointslices")) {
        status = source_get(s, k, k->last_deletion - 1, &v);
    }
    *out = json_tree_first(source_decode(s, k, v).tree, "metadata.ownerReferences") != NULL;
    return status;
}

static int latest_first(const void *a, const void *b)
{
    const struct source_key *x = *(const struct source_key *const *)a, *y = *(const struct source_key *const *)b;
    return (x->last_deletion < y->last_deletion) - (x->last_deletion > y->last_deletion);
}

int target_warn_earlier(const struct object_source *s, const struct plan *p)
{
    struct arena *arena = s->u->arena;
    const struct source_key **keys = arena_alloc(arena, (s->map.count + 1) * sizeof(struct source_key *));
    const char *flags;
    size_t count = 0;
    int status = CLI_OK;
    for (const struct source_key *k = s->keys; k != NULL && status == CLI_OK; k = k->next) {
        bool skip = !was_deleted_earlier(s, p, k);
        status = skip ? CLI_OK : is_routine(s, k, &skip);
        if (!skip) {
            keys[count++] = k;
        }
    }
    qsort(keys, count, sizeof(struct source_key *), latest_first);
    for (size_t i = 0; i < count && i < MAX_NAMED && status == CLI_OK; i++) {
        status = flags_to_undo(s, keys[i], keys[i]->last_deletion, &flags);
        kubernetes_warn(keys[i]->key,
                        arena_printf(arena, "was deleted earlier, and is left out. To include it, pass %s", flags));
    }
    if (count > MAX_NAMED && status == CLI_OK) {
        status = flags_to_undo(s, keys[count - 1], keys[count - 1]->last_deletion, &flags);
        fprintf(stderr, "Warning: more objects (%zu) were deleted before those. To go back before the first, pass %s\n",
                count - MAX_NAMED, flags);
    }
    return status;
}
