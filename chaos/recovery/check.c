/* What must hold. The checks know a file only by its name and by who wrote it, and a state only from the oracle. */
#include "chaos/recovery/world_impl.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { SPAN_SAMPLES = 60 };

/* --- files -------------------------------------------------------------------------------------------------------- */

static bool is_manifest(const struct object *o)
{
    return strstr(o->key, ".json") != NULL;
}

static bool is_segment(const struct object *o)
{
    return strstr(o->key, ".wal") != NULL;
}

/* A snapshot counts through its manifest. */
static bool counts_in(const struct object *o, unsigned prefix)
{
    return o->key[0] == (char)('0' + prefix) && (is_manifest(o) || is_segment(o));
}

static int64_t revision_of(const struct object *o)
{
    return strtoll(strstr(o->key, "-r") + 2, NULL, 10);
}

/* The state that a file reaches. NULL if its name has a revision that its writer never had. */
static const struct state *state_of(const struct object *o)
{
    return history_at(o->writer, revision_of(o));
}

/* The manifest of a snapshot, or the snapshot of a manifest. */
static bool has_other_half(const struct world *w, const struct object *o)
{
    size_t stem = strcspn(o->key, ".") + 1;
    const size_t at = (size_t)(o - w->bucket.objects); /* the keys are sorted, so it is a neighbor */
    return (at > 0 && strncmp(o[-1].key, o->key, stem) == 0) ||
           (at + 1 < w->bucket.count && strncmp(o[1].key, o->key, stem) == 0);
}

/* Its first manifest that is still there; may be NULL. */
static const struct object *first_backup(const struct world *w, unsigned prefix, const struct incarnation *writer)
{
    const struct object *first = NULL;
    for (size_t i = 0; i < w->bucket.count; i++) {
        const struct object *o = &w->bucket.objects[i];
        if (counts_in(o, prefix) && is_manifest(o) && o->writer == writer &&
            (first == NULL || o->serial < first->serial)) {
            first = o;
        }
    }
    return first;
}

static const struct incarnation *original_of(const struct incarnation *i)
{
    while (i->birth == BIRTH_COPY) {
        i = i->parent;
    }
    return i;
}

static bool are_copies(const struct incarnation *a, const struct incarnation *b)
{
    return original_of(a) == original_of(b);
}

/* --- members ------------------------------------------------------------------------------------------------------ */

void check_contact(struct node *from, struct node *to)
{
    if (from->incarnation != to->incarnation) {
        world_fail(from->world, "m%u and m%u started from different data, and accept each other's Raft messages",
                   from->machine.slot, to->machine.slot);
    }
}

void check_written(struct world *w, const struct object *o)
{
    struct node *n = w->bucket.caller;
    if (!is_manifest(o) && !is_segment(o)) {
        return;
    }
    world_count(w, is_segment(o) ? RECOVERY_SEGMENTS : RECOVERY_BACKUPS);
    point_file_written(n, o);
    if (state_of(o) == NULL) {
        world_fail(w, "%s names a revision that its cluster never had", o->key);
    } else if (is_manifest(o) && w->bucket.queue == BACKUP_QUEUE_WRITE && revision_of(o) < n->ordered_revision) {
        world_fail(w, "%s lacks revision %" PRId64 ", which was acknowledged before the backup was ordered", o->key,
                   n->ordered_revision);
    }
}

/* Retention may remove a file only if a complete backup of the same history covers it. */
void check_removal(struct world *w, const struct object *o)
{
    const struct incarnation *remover = w->bucket.caller->incarnation;
    if (!is_manifest(o) && !is_segment(o)) {
        if (has_other_half(w, o)) {
            world_fail(w, "%s was removed although it has a manifest", o->key);
        } else if (!are_copies(o->writer, remover) &&
                   first_backup(w, node_prefix(w->bucket.caller), o->writer) != NULL) {
            world_fail(w, "incarnation %u removed %s, which is of incarnation %u", remover->number, o->key,
                       o->writer->number);
        }
        return;
    }
    world_count(w, RECOVERY_REMOVED);
    if (w->short_wal && o->writer != remover && are_copies(o->writer, remover)) {
        return; /* a known limit: without the WAL at a file's index, a member cannot tell that a copy wrote it */
    }
    if (!are_copies(o->writer, remover) || !history_has(remover, state_of(o))) {
        world_fail(w, "incarnation %u removed %s, which is of incarnation %u", remover->number, o->key,
                   o->writer->number);
    }
    bool usable = is_manifest(o) && has_other_half(w, o); /* a segment is of no use without a backup */
    for (size_t i = 0; i < w->bucket.count; i++) {
        const struct object *kept = &w->bucket.objects[i];
        if (kept == o || kept->key[0] != o->key[0] || !is_manifest(kept) || !has_other_half(w, kept)) {
            continue;
        }
        if (revision_of(kept) >= revision_of(o) && history_has(kept->writer, state_of(o))) {
            return;
        }
        usable |= is_segment(o) && kept->writer == o->writer;
    }
    if (usable) {
        world_fail(w, "retention removed %s, and no backup that is left covers it", o->key);
    }
}

/* --- restores ----------------------------------------------------------------------------------------------------- */

/* Copies of a data directory share a lineage until one of them notices. */
static struct incarnation *find_source(struct world *w, const struct restore *r, const struct state *restored)
{
    if (history_has(r->writer, restored) && (r->from_save || history_had_lineage(r->writer, r->lineage))) {
        return r->writer;
    }
    for (struct incarnation *i = w->oracle.newest; i != NULL; i = i->older) {
        if (history_had_lineage(i, r->lineage) && history_has(i, restored)) {
            return i;
        }
    }
    return NULL;
}

/* --force-new-cluster gives up what the lost members had archived, but not what they archive afterwards.
 * A drill on an old copy of a data directory looks the same, so the restore must warn. */
static bool was_given_up(const struct world *w, const struct restore *r, const struct object *o)
{
    for (const struct incarnation *i = r->source; i->parent != NULL; i = i->parent) {
        const struct object *first = first_backup(w, r->prefix, i);
        if (i->birth == BIRTH_FORCE_NEW && are_copies(i->parent, o->writer) &&
            (first == NULL || o->serial < first->serial)) {
            return true;
        }
    }
    return false;
}

/* A known limit: copies of a data directory write to one lineage until a member compares the files with its WAL. */
static bool is_of_unnoticed_copy(const struct restore *r, const struct object *o)
{
    for (const struct incarnation *i = r->source; i != NULL && !r->copies_noticed; i = i->parent) {
        for (const struct incarnation *k = o->writer; k != NULL; k = k->parent) {
            if (i != k && are_copies(i, k)) {
                return true;
            }
        }
    }
    return false;
}

/* The latest state includes everything that the destination holds: if two histories differ, there is no latest state. */
static void check_latest(struct world *w, const struct restore *r)
{
    for (size_t i = 0; i < w->bucket.count; i++) {
        const struct object *o = &w->bucket.objects[i];
        if (!counts_in(o, r->prefix) || (r->request.lineage != 0 && o->writer != r->source)) {
            continue;
        }
        bool included = revision_of(o) <= r->result.source_revision && history_has(r->source, state_of(o));
        bool moved_on = r->request.lineage != 0 && r->source->lineage_count > 1; /* to another lineage */
        if (!included && !moved_on && !is_of_unnoticed_copy(r, o) && !(r->warned && was_given_up(w, r, o))) {
            world_fail(w, "the latest state is revision %" PRId64 " of %s %u, and silently lacks %s of %s %u",
                       r->result.source_revision, r->source->is_drill ? "drill" : "incarnation", r->source->number,
                       o->key, o->writer->is_drill ? "drill" : "incarnation", o->writer->number);
        }
    }
}

/* Without --lineage, no other history in the destination may have something else at that revision. */
static void check_revision(struct world *w, const struct restore *r)
{
    int64_t revision = r->request.aim.revision;
    if (r->result.source_revision != revision) {
        world_fail(w, "a restore to revision %" PRId64 " gave %" PRId64, revision, r->result.source_revision);
    }
    for (size_t i = 0; i < w->bucket.count; i++) {
        const struct object *o = &w->bucket.objects[i];
        if (r->request.lineage != 0 || r->request.backup != NULL || r->warned || !counts_in(o, r->prefix)) {
            continue;
        }
        const struct state *theirs = revision_of(o) >= revision ? history_at(o->writer, revision) : NULL;
        if (theirs != NULL && !history_has(r->source, theirs) && !is_of_unnoticed_copy(r, o)) {
            world_fail(w, "revision %" PRId64 " was silently taken from incarnation %u, but %s of %u has another one",
                       revision, r->source->number, o->key, o->writer->number);
        }
    }
}

/* A known limit: an ancestor shared the restored lineage with a copy of its data directory, and the files are the copy's. */
static bool is_from_ancestors_copy(const struct restore *r, const struct incarnation *i)
{
    for (const struct incarnation *ancestor = i->parent; ancestor != NULL; ancestor = ancestor->parent) {
        if (ancestor != r->source && are_copies(ancestor, r->source) && history_had_lineage(ancestor, r->lineage)) {
            return true;
        }
    }
    return false;
}

static void check_named_lineage(struct world *w, const struct restore *r, const struct state *restored)
{
    for (const struct incarnation *i = w->oracle.newest; i != NULL; i = i->older) {
        if (history_had_lineage(i, r->request.lineage) && (history_has(i, restored) || is_from_ancestors_copy(r, i))) {
            return;
        }
    }
    world_fail(w, "--lineage %" PRIx64 " gave revision %" PRId64 " of incarnation %u, which is not in its history",
               r->request.lineage, restored->revision, r->source->number);
}

void check_restore(struct world *w, struct restore *r)
{
    const struct state restored = {.revision = r->result.source_revision,
                                   .content = history_read_backend(r->volume.backend)};
    const struct backup_restore_goal aim = r->request.aim;
    r->source = find_source(w, r, &restored);
    if (r->source == NULL) {
        world_fail(w, "a restore from %s gave a revision %" PRId64 " that lineage %" PRIx64 " never had", r->backup,
                   restored.revision, r->lineage);
        return;
    }
    const struct state *state = history_at(r->source, restored.revision);
    r->state = (size_t)(state - r->source->states);
    if (r->from_save) {
        return;
    }
    if (r->reached.revision != restored.revision) {
        world_fail(w, "a restore reported revision %" PRId64 " and gave %" PRId64, r->reached.revision,
                   restored.revision);
    }
    if (r->request.lineage != 0) {
        check_named_lineage(w, r, &restored);
    }
    if (aim.revision != 0) {
        check_revision(w, r);
    } else if (backup_restore_goal_is_latest(aim) && !(r->request.allow_incomplete && r->warned)) {
        check_latest(w, r);
    } else if (aim.time_s != 0 && !w->clocks_broken) {
        world_count(w, r->warned_of_time ? RECOVERY_INEXACT : RECOVERY_TIMED);
        point_check_time(w, "a restore", r->source, r->state, aim.time_s,
                         !r->warned_of_time && !r->source->shares_lineage);
    }
}

/* --- what must succeed -------------------------------------------------------------------------------------------- */

/* Without a member in common, a cluster with a new token looks like a drill. */
static bool took_parents_place(const struct incarnation *i)
{
    return i->replaces_parent &&
           (i->cluster_id == i->parent->cluster_id || (!i->lost_members && !i->parent->lost_members));
}

static bool is_plain_ancestor(const struct world *w, unsigned prefix, const struct incarnation *ancestor,
                              const struct incarnation *i)
{
    while (i != ancestor && took_parents_place(i) && first_backup(w, prefix, i) != NULL) {
        i = i->parent;
    }
    return i == ancestor && i->birth != BIRTH_COPY && first_backup(w, prefix, i) != NULL;
}

bool check_is_unambiguous(struct world *w, unsigned prefix, const struct incarnation *incarnation)
{
    for (size_t i = 0; i < w->bucket.count; i++) {
        const struct object *o = &w->bucket.objects[i];
        if (counts_in(o, prefix) &&
            (!is_plain_ancestor(w, prefix, o->writer, incarnation) || !history_has(incarnation, state_of(o)))) {
            return false;
        }
    }
    for (const struct incarnation *i = w->oracle.newest; i != NULL; i = i->older) {
        if (i->birth == BIRTH_COPY) {
            return false; /* it can make the original start a new lineage */
        }
    }
    return true;
}

static void check_span(struct world *w, const struct backup_lineage *lineage, struct backup_span span)
{
    struct arena arena = {0};
    struct backup_plan plan;
    int64_t step_s = 1 + (w->clocks_broken ? (span.to_s - span.from_s) / SPAN_SAMPLES : 0); /* it can be days long */
    for (int64_t at_s = span.from_s; at_s <= span.to_s; at_s += step_s) {
        const char *error =
            backup_plan_make(&arena, lineage, NULL, (struct backup_restore_goal){.time_s = at_s}, false, &plan);
        world_count(w, RECOVERY_SECONDS_PLANNED);
        if (error != NULL && !(w->clocks_broken && strstr(error, "clock was wrong") != NULL)) {
            world_fail(w, "a second that is listed as restorable is not: %s", error);
        }
        arena_reset(&arena);
    }
    arena_free(&arena);
}

void check_spans(struct world *w, unsigned prefix)
{
    struct backup_store store = {.target = bucket_target(prefix)};
    struct backup_catalog catalog;
    size_t lineages = backup_catalog_read(&store, &catalog) == 0 ? catalog.count : 0;
    for (size_t i = 0; i < lineages; i++) {
        const struct backup_lineage *lineage = &catalog.lineages[i];
        struct backup_span *spans = mem_alloc((lineage->backup_count + 1) * sizeof *spans);
        for (size_t k = backup_spans(lineage, spans); k-- > 0;) {
            check_span(w, lineage, spans[k]);
        }
        free(spans);
    }
    backup_catalog_free(&catalog);
    store.target->ops->free(store.target);
}
