/* Chooses the lineage that a restore uses, or lists the candidates if the choice is ambiguous. */
#include "snapshot/backup/backup_choose.h"

#include "base/canary.h"
#include "snapshot/backup/backup_ancestry.h"
#include <inttypes.h>

/* --- ancestry ----------------------------------------------------------------------------------------------------- */

static const struct backup_lineage *successor_for(const struct backup_catalog *catalog,
                                                  const struct backup_lineage *lineage, struct backup_restore_goal aim)
{
    for (size_t i = 0; i < catalog->count; i++) {
        const struct backup_lineage *child = &catalog->lineages[i];
        if (backup_parent_of(catalog, child) == lineage && backup_replaces(child, lineage, aim)) {
            return child;
        }
    }
    return NULL;
}

const struct backup_lineage *backup_successor(const struct backup_catalog *catalog,
                                              const struct backup_lineage *lineage)
{
    return successor_for(catalog, lineage, (struct backup_restore_goal){0});
}

const struct backup_lineage *backup_restore_that_left_out(const struct backup_catalog *catalog,
                                                          const struct backup_lineage *lineage, int64_t revision)
{
    const struct backup_lineage *latest = NULL;
    for (size_t i = 0; lineage != NULL && i < catalog->count; i++) {
        const struct backup_lineage *child = &catalog->lineages[i];
        if (child->about.origin == KV_LINEAGE_RESTORE && backup_parent_of(catalog, child) == lineage &&
            child->about.fork_revision < revision && backup_took_place_of(child, lineage) &&
            (latest == NULL || child->about.start_s > latest->about.start_s)) {
            latest = child;
        }
    }
    return latest;
}

static bool starts_after(const struct backup_lineage *lineage, struct backup_restore_goal aim)
{
    return aim.time_s != 0 ? aim.time_s < lineage->about.start_s
                           : aim.revision != 0 && aim.revision <= lineage->about.fork_revision;
}

/* Stores the lineages from `head` back to the one that contains `aim` in `path`, and returns their number. */
static size_t path_to(const struct backup_catalog *catalog, const struct backup_lineage *head,
                      struct backup_restore_goal aim, const struct backup_lineage **path)
{
    size_t count = 0;
    for (const struct backup_lineage *at = head; at != NULL && count < catalog->count;) {
        path[count++] = at;
        at = starts_after(at, aim) ? backup_parent_of(catalog, at) : NULL;
    }
    return count;
}

/* A lineage that is no ancestor comes from a restore that was given up, and must have ended before `last` started. */
static bool comes_last(const struct backup_catalog *catalog, const struct backup_lineage *last)
{
    for (const struct backup_lineage *other = catalog->lineages; other < catalog->lineages + catalog->count; other++) {
        if (!backup_descends_from(catalog, last, other) &&
            (backup_descends_from(catalog, other, last) || other->end.time_s > last->about.start_s)) {
            return false;
        }
    }
    return true;
}

/* Returns the last lineage if they all have one root, and ran one after the other. Otherwise returns NULL. */
static const struct backup_lineage *last_of_succession(const struct backup_catalog *catalog)
{
    const struct backup_lineage *last = NULL;
    size_t roots = 0;
    for (const struct backup_lineage *child = catalog->lineages; child < catalog->lineages + catalog->count; child++) {
        const struct backup_lineage *parent = backup_parent_of(catalog, child);
        if (parent != NULL && !backup_follows(child, parent)) {
            return NULL;
        }
        roots += parent == NULL;
        last = comes_last(catalog, child) ? child : last;
    }
    return roots == 1 ? last : NULL;
}

size_t backup_archived_spans(struct arena *arena, const struct backup_catalog *catalog,
                             const struct backup_lineage *lineage, struct backup_span **out)
{
    size_t count = 0, backup_count = 0;
    for (size_t i = 0; i < catalog->count; i++) {
        backup_count += catalog->lineages[i].backup_count;
    }
    struct backup_span *own = arena_alloc(arena, (backup_count + 1) * sizeof *own);
    struct backup_span *all = arena_alloc(arena, (backup_count + 1) * sizeof *all);
    int64_t until_s = INT64_MAX; /* a parent that kept running is another cluster from then on */
    for (size_t i = 0; i < catalog->count && lineage != NULL; i++) {
        const size_t own_count = lineage->segment_count == 0 ? 0 : backup_spans(lineage, own);
        /* Edited manifests can form a cycle, so the count needs a limit. */
        for (size_t s = 0; s < own_count && own[s].from_s <= until_s && count < backup_count; s++) {
            all[count++] = (struct backup_span){own[s].from_s, own[s].to_s < until_s ? own[s].to_s : until_s};
        }
        until_s = lineage->about.start_s;
        lineage = backup_parent_of(catalog, lineage);
    }
    *out = all;
    return backup_spans_join(all, count);
}

uint64_t backup_bump(const struct backup_catalog *catalog, const struct backup_lineage *lineage, int64_t revision,
                     uint64_t step)
{
    int64_t highest = revision;
    for (size_t i = 0; i < catalog->count; i++) {
        const struct backup_lineage *other = &catalog->lineages[i];
        bool related = backup_are_related(catalog, lineage, other);
        highest = related && other->end.revision > highest ? other->end.revision : highest;
    }
    return (((uint64_t)(highest - revision) + step / 2) / step + 1) * step;
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

const char *backup_origin_text(struct arena *arena, const struct backup_lineage *lineage)
{
    const struct kv_lineage *about = &lineage->about;
    const char *parent = about->parent == 0 ? "" : arena_printf(arena, " from %" PRIx64, about->parent);
    const char *fork =
        about->fork_revision == 0 ? "" : arena_printf(arena, " at revision %" PRId64, about->fork_revision);
    return arena_printf(arena, "%s%s%s", kv_lineage_origin_name(about->origin), parent, fork);
}

const char *backup_choices_text(struct arena *arena, const struct backup_catalog *catalog)
{
    const char *text = "";
    for (size_t i = 0; i < catalog->count; i++) {
        const struct backup_lineage *lineage = &catalog->lineages[i];
        const char *urls = lineage->backup_count > 0 ? lineage->backups[0].peer_urls : "";
        text = arena_printf(
            arena,
            "%s\n  --lineage %" PRIx64 "  cluster %" PRIx64 "%s%s, %s, %zu backup%s, up to revision %" PRId64 " (%s)",
            text, lineage->about.id, lineage->cluster_id, *urls != '\0' ? " at " : "", urls,
            backup_origin_text(arena, lineage), lineage->backup_count, lineage->backup_count == 1 ? "" : "s",
            lineage->end.revision, backup_time_text(arena, lineage->end.time_s));
    }
    return text;
}

const char *backup_no_such_lineage(struct arena *arena, const struct backup_catalog *catalog, uint64_t id)
{
    return arena_printf(arena, "the destination has no lineage %" PRIx64 "%s%s", id,
                        catalog->count > 0 ? ". It holds:" : "", backup_choices_text(arena, catalog));
}

/* --- choosing ----------------------------------------------------------------------------------------------------- */

struct choosing {
    struct arena *arena;
    const struct backup_catalog *catalog;
    const struct backup_request *request;
    const struct backup_lineage **path;
};

/* Tries the oldest lineage on the path first. If that fails, a descendant's backup may have the point in its
 * history. */
static const char *plan_along(const struct choosing *c, const struct backup_lineage *head, struct backup_plan *out)
{
    const struct backup_request *request = c->request;
    const char *first_error = NULL;
    for (size_t i = path_to(c->catalog, head, request->aim, c->path); i-- > 0;) {
        const char *error = backup_plan_make(c->arena, c->path[i], NULL, request->aim, request->allow_incomplete, out);
        if (error == NULL) {
            bool forked = i > 0 && c->path[i - 1]->about.origin != KV_LINEAGE_UPGRADE;
            out->last_revision = request->lineage != 0 && forked ? c->path[i - 1]->about.fork_revision : 0;
            return NULL;
        }
        first_error = first_error != NULL ? first_error : error;
    }
    return c->catalog->count == 1 ? first_error
                                  : arena_printf(c->arena, "%s\nThe destination holds these lineages:%s", first_error,
                                                 backup_choices_text(c->arena, c->catalog));
}

/* A lineage that ran at the time counts even if its files have a gap there. */
static bool covers_time(const struct choosing *c, const struct backup_lineage *lineage)
{
    const struct backup_restore_goal aim = c->request->aim;
    if (!starts_after(lineage, aim) || lineage->about.origin == KV_LINEAGE_DIVERGED) {
        return aim.time_s <= lineage->end.time_s;
    }
    struct backup_plan inherited;
    return backup_parent_of(c->catalog, lineage) == NULL &&
           backup_plan_make(c->arena, lineage, NULL, aim, false, &inherited) == NULL;
}

/* The manifests do not show which revisions a bump has skipped, so those count too. */
static bool covers_revision(const struct choosing *c, const struct backup_lineage *lineage)
{
    return !starts_after(lineage, c->request->aim) && c->request->aim.revision <= lineage->end.revision;
}

/* Returns NULL unless exactly one lineage passes the test. */
static const struct backup_lineage *
only_one_that(const struct choosing *c, bool (*covers)(const struct choosing *, const struct backup_lineage *))
{
    const struct backup_lineage *only = NULL;
    size_t count = 0;
    for (size_t i = 0; i < c->catalog->count; i++) {
        if (covers(c, &c->catalog->lineages[i])) {
            only = &c->catalog->lineages[i];
            count++;
        }
    }
    return count == 1 ? only : NULL;
}

/* Returns false unless exactly one lineage covers the time. Revisions repeat, so they identify no lineage. */
static bool plan_by_time(const struct choosing *c, struct backup_plan *out)
{
    const struct backup_restore_goal aim = c->request->aim;
    const struct backup_lineage *only = aim.time_s != 0 ? only_one_that(c, covers_time) : NULL;
    if (only == NULL || backup_plan_make(c->arena, only, NULL, aim, false, out) != NULL) {
        return false;
    }
    out->chosen_by_time = true;
    out->warning = arena_printf(
        c->arena, "using lineage %" PRIx64 " of cluster %" PRIx64 " (%s), the only one that covers %s", only->about.id,
        only->cluster_id, backup_origin_text(c->arena, only), backup_time_text(c->arena, aim.time_s));
    return true;
}

/* For a time that no lineage covers, no choice would help. Returns the error that names the nearest point, or NULL. */
static const char *refuse_uncovered_time(const struct choosing *c)
{
    const struct backup_restore_goal aim = c->request->aim;
    const struct backup_lineage *nearest = NULL;
    for (size_t i = 0; aim.time_s != 0 && i < c->catalog->count; i++) {
        const struct backup_lineage *lineage = &c->catalog->lineages[i];
        if (covers_time(c, lineage)) {
            return NULL;
        }
        if (lineage->end.time_s < aim.time_s && (nearest == NULL || lineage->end.time_s > nearest->end.time_s)) {
            nearest = lineage;
        }
    }
    struct backup_plan unused = {0};
    const char *error = nearest == NULL ? NULL : backup_plan_make(c->arena, nearest, NULL, aim, false, &unused);
    if (error == NULL) {
        return NULL;
    }
    return arena_printf(c->arena, "%s\nNo other lineage covers that time either:%s", error,
                        backup_choices_text(c->arena, c->catalog));
}

static const char *follow_ancestry(const struct choosing *c, struct backup_plan *out)
{
    const struct backup_catalog *catalog = c->catalog;
    const struct backup_lineage *head = NULL, *answer = NULL;
    size_t heads = 0;
    bool agreed = true;
    for (size_t i = 0; i < catalog->count; i++) {
        const struct backup_lineage *lineage = &catalog->lineages[i];
        if (successor_for(catalog, lineage, c->request->aim) == NULL) {
            const struct backup_lineage *owner = c->path[path_to(catalog, lineage, c->request->aim, c->path) - 1];
            agreed = agreed && (answer == NULL || answer == owner);
            answer = owner;
            head = lineage;
            heads++;
        }
    }
    if (!agreed && c->request->read_only && plan_by_time(c, out)) {
        return NULL;
    }
    if (answer == NULL || (!agreed && !CANARY(NEWEST_LINEAGE_WINS))) {
        const char *uncovered = refuse_uncovered_time(c);
        *out = (struct backup_plan){.needs_lineage = uncovered == NULL};
        if (uncovered != NULL) {
            return uncovered;
        }
        return arena_printf(c->arena,
                            "the destination holds backups of several clusters or lineages, so the request is "
                            "ambiguous. Choose one:%s",
                            backup_choices_text(c->arena, catalog));
    }
    return plan_along(c, heads == 1 ? head : answer, out);
}

static const char *plan_from_backup(const struct choosing *c, struct backup_plan *out)
{
    const struct backup_request *request = c->request;
    const struct backup_lineage *lineage;
    const struct backup_manifest *backup = backup_catalog_backup(c->catalog, request->backup, &lineage);
    if (backup == NULL) {
        return arena_printf(c->arena,
                            "the destination has no backup %s with a readable manifest; `kedgeutl backup list` "
                            "shows its backups",
                            request->backup);
    }
    if (request->lineage != 0 && request->lineage != lineage->about.id) {
        return arena_printf(c->arena, "%s belongs to lineage %" PRIx64 ", not to %" PRIx64, backup->name,
                            lineage->about.id, request->lineage);
    }
    return backup_plan_make(c->arena, lineage, backup, request->aim, request->allow_incomplete, out);
}

static const char *plan(const struct choosing *c, struct backup_plan *out)
{
    const struct backup_request *request = c->request;
    if (request->backup != NULL) {
        return plan_from_backup(c, out);
    }
    if (request->lineage == 0) {
        return follow_ancestry(c, out);
    }
    const struct backup_lineage *head = backup_catalog_lineage(c->catalog, request->lineage);
    return head != NULL ? plan_along(c, head, out) : backup_no_such_lineage(c->arena, c->catalog, request->lineage);
}

/* A snapshot without a manifest was probably never finished, but its manifest may also have been lost. */
static const char *newer_orphan(const struct backup_catalog *catalog, const struct backup_plan *plan)
{
    for (size_t i = catalog->orphan_count; i-- > 0 && backup_restore_goal_is_latest(plan->aim);) {
        int64_t time_s;
        if (backup_name_parse(catalog->orphans[i], &time_s) && time_s >= plan->lineage->end.time_s - 1) {
            return catalog->orphans[i];
        }
    }
    return NULL;
}

static void add_warning(struct arena *arena, struct backup_plan *plan, const char *warning)
{
    plan->warning = plan->warning == NULL ? warning : arena_printf(arena, "%s; %s", plan->warning, warning);
}

/* A cluster that was forced from an old copy of a data directory, for a drill, looks like a real recovery. */
static void warn_of_given_up(struct arena *arena, const struct backup_catalog *catalog, struct backup_plan *plan)
{
    const struct backup_lineage *child = plan->lineage, *parent;
    for (size_t i = 0; i < catalog->count && (parent = backup_parent_of(catalog, child)) != NULL; i++, child = parent) {
        if (child->about.origin == KV_LINEAGE_FORCE_NEW && parent->end.revision > child->about.fork_revision) {
            add_warning(arena, plan,
                        arena_printf(arena,
                                     "--force-new-cluster started lineage %" PRIx64 " at revision %" PRId64
                                     ", but its parent reached revision %" PRId64
                                     ". To restore the parent instead, pass --lineage %" PRIx64,
                                     child->about.id, child->about.fork_revision, parent->end.revision,
                                     parent->about.id));
        }
    }
}

const char *backup_choose(struct arena *arena, const struct backup_catalog *catalog,
                          const struct backup_request *request, struct backup_plan *out)
{
    const struct choosing c = {arena, catalog, request, arena_alloc(arena, (catalog->count + 1) * sizeof(void *))};
    *out = (struct backup_plan){0};
    bool pinned = request->backup != NULL && !backup_restore_goal_is_latest(request->aim);
    const char *unreadable = catalog->unreadable_count == 0 || pinned
                                 ? NULL
                                 : arena_printf(arena,
                                                "%zu of the manifests cannot be read, so a newer backup may be "
                                                "hidden: %s",
                                                catalog->unreadable_count, catalog->unreadable[0]);
    if (unreadable != NULL && (!request->allow_incomplete || catalog->count == 0)) {
        return catalog->count == 0
                   ? unreadable
                   : arena_printf(arena, "%s. To restore from the other backups, pass --allow-incomplete", unreadable);
    }
    if (catalog->count == 0) {
        return "the destination has no good backup: name a snapshot file, or the directory or bucket of --backup-dir";
    }
    const char *error = plan(&c, out);
    const char *orphan = error == NULL ? newer_orphan(catalog, out) : NULL;
    if (error == NULL && unreadable != NULL) {
        add_warning(arena, out, unreadable);
    }
    if (error == NULL && request->lineage == 0 && request->backup == NULL &&
        backup_restore_goal_is_latest(request->aim)) {
        warn_of_given_up(arena, catalog, out);
    }
    if (orphan != NULL) {
        add_warning(arena, out,
                    arena_printf(arena, "%s may be newer, but was not used because it has no manifest", orphan));
    }
    return error;
}

/* --- recommending ------------------------------------------------------------------------------------------------- */

uint64_t backup_recommend(struct arena *arena, const struct backup_catalog *catalog, struct backup_restore_goal aim,
                          const char **advice)
{
    const struct choosing c = {arena, catalog, &(struct backup_request){.aim = aim}, NULL};
    const struct backup_lineage *best = last_of_succession(catalog);
    const char *reason;
    if (best == NULL || aim.index != 0) {
        return 0;
    }
    if (aim.time_s != 0) {
        best = only_one_that(&c, covers_time);
        reason = arena_printf(arena, "only this one covers %s", backup_time_text(arena, aim.time_s));
    } else if (aim.revision != 0) {
        best = only_one_that(&c, covers_revision);
        reason = arena_printf(arena, "only this one has revision %" PRId64, aim.revision);
    } else {
        reason = "this one is the last. It lacks the writes that earlier restores left out";
    }
    if (best == NULL) {
        return 0;
    }
    *advice = arena_printf(arena, "Lineage %" PRIx64 " is recommended: the lineages ran one after the other, and %s.",
                           best->about.id, reason);
    return best->about.id;
}
