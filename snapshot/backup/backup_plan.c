/* Plans a restore within one lineage: the backup to start from and the WAL segments to apply. */
#include "snapshot/backup/backup_plan.h"

#include <inttypes.h>
#include <stdlib.h>

#define CLOCK_SKEW_S 60 /* as in kv/usage/timeline.h: a clock that steps back by more is a wrong clock */

const char *backup_time_text(struct arena *arena, int64_t time_s)
{
    char text[BACKUP_TIME_BYTES];
    backup_time_rfc3339(time_s, text);
    return arena_printf(arena, "%s", text);
}

const char *backup_time_warning(struct arena *arena, int64_t aim_s, int64_t complete_s)
{
    return complete_s >= aim_s ? NULL
                               : arena_printf(arena,
                                              "the backups do not record the exact state at %s, so writes since %s may "
                                              "be missing. To select a state exactly, use --revision",
                                              backup_time_text(arena, aim_s), backup_time_text(arena, complete_s));
}

int64_t backup_cut_complete_s(const struct backup_manifest *backup, int64_t aim_s)
{
    int64_t at_s;
    int64_t revision = backup_manifest_revision_at(backup, aim_s, &at_s);
    /* A backup is taken during the second before state_s. */
    at_s = at_s < backup->state_s ? at_s : backup->state_s - 1;
    int64_t next_write_s =
        revision < backup->revision ? backup_manifest_time_of(backup, revision + 1) : backup->state_s - 1;
    return next_write_s > at_s ? next_write_s : at_s;
}

/* --- what can be restored ----------------------------------------------------------------------------------------- */

static int by_start(const void *a, const void *b)
{
    const struct backup_span *x = a, *y = b;
    return (x->from_s > y->from_s) - (x->from_s < y->from_s);
}

size_t backup_spans_join(struct backup_span *spans, size_t count)
{
    size_t joined = 0;
    qsort(spans, count, sizeof *spans, by_start);
    for (size_t i = 1; i < count; i++) {
        if (spans[i].from_s > spans[joined].to_s + 1) {
            spans[++joined] = spans[i];
        } else if (spans[i].to_s > spans[joined].to_s) {
            spans[joined].to_s = spans[i].to_s;
        }
    }
    return count == 0 ? 0 : joined + 1;
}

/* The earliest time that a backup's own history can restore. */
static int64_t history_start_s(const struct backup_manifest *backup)
{
    return backup->state_s != 0 ? backup_manifest_since_s(backup) : backup->time_s;
}

size_t backup_spans(const struct backup_lineage *lineage, struct backup_span *out)
{
    size_t count = 0;
    for (size_t i = 0; i < lineage->backup_count; i++) {
        const struct backup_manifest *backup = &lineage->backups[i];
        if (backup_manifest_is_good(backup)) {
            out[count++] = (struct backup_span){.from_s = history_start_s(backup),
                                                .to_s = backup_reach(lineage, backup).end.time_s};
        }
    }
    return backup_spans_join(out, count);
}

/* --- planning ----------------------------------------------------------------------------------------------------- */

struct planning {
    struct arena *arena;
    const struct backup_lineage *lineage;
    const struct backup_manifest *only; /* NULL: any good backup */
    struct backup_restore_goal aim;
};

static bool is_usable(const struct planning *p, const struct backup_manifest *backup)
{
    return p->only != NULL ? backup == p->only : backup_manifest_is_good(backup);
}

static bool is_before(const struct backup_manifest *backup, struct backup_restore_goal aim)
{
    return aim.time_s != 0     ? backup_manifest_state_s(backup) <= aim.time_s
           : aim.revision != 0 ? backup->revision <= aim.revision
                               : aim.index == 0 || backup->index <= aim.index;
}

static bool reaches(struct backup_point end, struct backup_restore_goal aim)
{
    return end.time_s >= aim.time_s && end.revision >= aim.revision && end.index >= aim.index;
}

static const char *point_text(const struct planning *p, struct backup_point point)
{
    return p->aim.time_s != 0  ? backup_time_text(p->arena, point.time_s)
           : p->aim.index != 0 ? arena_printf(p->arena, "Raft index %" PRIu64, point.index)
                               : arena_printf(p->arena, "revision %" PRId64, point.revision);
}

static const char *refuse(const struct planning *p)
{
    const char *earlier = NULL, *later = "";
    for (size_t i = 0; i < p->lineage->backup_count; i++) {
        const struct backup_manifest *backup = &p->lineage->backups[i];
        struct backup_point start = {backup->index, backup->revision, backup_manifest_state_s(backup)};
        const int64_t since_s = p->aim.time_s != 0 ? history_start_s(backup) : 0;
        if (since_s > p->aim.time_s) {
            start.time_s = since_s;
        }
        if (is_usable(p, backup) && !is_before(backup, p->aim)) {
            later = arena_printf(p->arena, "; the nearest later point is %s (%s)", point_text(p, start), backup->name);
        } else if (is_usable(p, backup) && earlier == NULL) {
            earlier = arena_printf(p->arena, "; the nearest earlier point is %s",
                                   point_text(p, backup_reach(p->lineage, backup).end));
        }
    }
    if (p->only == NULL && p->lineage->segment_count > 0 && !reaches(p->lineage->end, p->aim)) {
        later = arena_printf(
            p->arena, "%s. If that lineage's members still run, try again after their --backup-log interval", later);
    }
    return arena_printf(p->arena,
                        "cannot restore to %s: no backup or archived WAL of lineage %" PRIx64 " covers it%s%s",
                        point_text(p, (struct backup_point){p->aim.index, p->aim.revision, p->aim.time_s}),
                        p->lineage->about.id, earlier != NULL ? earlier : "", later);
}

/* The earliest file in the log whose time is after the aim, and the latest one whose time is not. */
struct crossing {
    struct backup_point after, before;
    const char *after_name, *before_name;
};

static void add_file(const struct planning *p, struct crossing *c, const char *name, struct backup_point point)
{
    if (point.index == 0 || (p->only != NULL && point.index < p->only->index)) {
        return;
    }
    if (point.time_s > p->aim.time_s && (c->after_name == NULL || point.index < c->after.index)) {
        c->after = point;
        c->after_name = name;
    } else if (point.time_s <= p->aim.time_s && point.index > c->before.index) {
        c->before = point;
        c->before_name = name;
    }
}

/* Refuses a time that the lineage passes twice because a clock was wrong. Returns NULL or the error. */
static const char *check_clocks(const struct planning *p)
{
    struct crossing c = {0};
    for (size_t i = 0; i < p->lineage->backup_count; i++) {
        const struct backup_manifest *backup = &p->lineage->backups[i];
        add_file(p, &c, backup->name, (struct backup_point){backup->index, backup->revision, backup->state_s});
    }
    for (size_t i = 0; i < p->lineage->segment_count; i++) {
        const struct backup_segment *segment = &p->lineage->segments[i];
        add_file(p, &c, segment->name, (struct backup_point){segment->last.index, segment->revision, segment->time_s});
    }
    if (c.after_name == NULL || c.after.index >= c.before.index || c.after.time_s - c.before.time_s <= CLOCK_SKEW_S) {
        return NULL;
    }
    return arena_printf(p->arena,
                        "%s is ambiguous because a member's clock was wrong: %s (revision %" PRId64
                        ") has a later time than %s (revision %" PRId64 "), but comes before it in the log. "
                        "Use --revision, or name the backup to start from with --backup",
                        backup_time_text(p->arena, p->aim.time_s), c.after_name, c.after.revision, c.before_name,
                        c.before.revision);
}

/* A backup is taken during the second before state_s, so only later files can show that it has all of that second. */
static int64_t complete_s(const struct planning *p, const struct backup_plan *plan, struct backup_reach reach)
{
    bool continued = reach.end.time_s > plan->time_s;
    for (size_t i = 0; i < reach.count; i++) {
        continued |= plan->segments[i]->time_s >= p->aim.time_s;
    }
    return continued ? reach.end.time_s : plan->time_s - 1;
}

static bool plan_replay(const struct planning *p, struct backup_plan *out)
{
    for (size_t i = 0; i < p->lineage->backup_count; i++) {
        const struct backup_manifest *backup = &p->lineage->backups[i];
        if (!is_usable(p, backup) || !is_before(backup, p->aim)) {
            continue;
        }
        struct backup_reach reach = backup_reach(p->lineage, backup);
        if (reaches(reach.end, p->aim)) {
            bool exact = (p->aim.revision != 0 && p->aim.revision == backup->revision) ||
                         (p->aim.index != 0 && p->aim.index == backup->index);
            out->backup = backup;
            out->segments = reach.segments;
            out->segment_count = exact ? 0 : reach.count;
            out->time_s = backup_manifest_state_s(backup);
            out->time_warning = backup_time_warning(p->arena, p->aim.time_s, complete_s(p, out, reach));
            return true;
        }
    }
    return false;
}

/* Looks for the aim in the history of a later backup. The oldest is tried first, because it has compacted the least. */
static bool plan_cut(const struct planning *p, struct backup_plan *out)
{
    for (size_t i = p->lineage->backup_count; i-- > 0 && p->aim.index == 0;) {
        const struct backup_manifest *backup = &p->lineage->backups[i];
        if (!is_usable(p, backup) || is_before(backup, p->aim)) {
            continue;
        }
        out->backup = backup;
        out->time_s = backup_manifest_time_of(backup, p->aim.revision);
        out->cut_revision =
            p->aim.time_s != 0 ? backup_manifest_revision_at(backup, p->aim.time_s, &out->time_s) : p->aim.revision;
        if (out->cut_revision != 0) {
            out->time_warning = p->aim.time_s == 0 ? NULL
                                                   : backup_time_warning(p->arena, p->aim.time_s,
                                                                         backup_cut_complete_s(backup, p->aim.time_s));
            return true;
        }
    }
    return false;
}

/* Returns NULL if the plan reaches the lineage's latest state, and otherwise a message that says why not. */
static const char *find_shortfall(const struct planning *p, const struct backup_plan *plan)
{
    const struct backup_lineage *lineage = p->lineage;
    const struct backup_manifest *newest = &lineage->backups[0];
    struct backup_point end = backup_reach(lineage, plan->backup).end;
    /* The first release wrote no index. */
    if (end.index >= lineage->end.index && (end.index > 0 || end.revision >= newest->revision)) {
        return NULL;
    }
    const char *cause = !backup_manifest_is_good(newest) && newest->revision > end.revision
                            ? arena_printf(p->arena, "backup %s is corrupt (%s)", newest->name, newest->damage)
                            : arena_printf(p->arena, "the WAL archive has a gap after Raft index %" PRIu64, end.index);
    return arena_printf(p->arena,
                        "lineage %" PRIx64 " reached revision %" PRId64 ", but %s leads only to revision %" PRId64
                        " (%s): %s",
                        lineage->about.id, lineage->end.revision, plan->backup->name, end.revision,
                        backup_time_text(p->arena, end.time_s), cause);
}

static const char *refuse_without_backup(const struct planning *p)
{
    const struct backup_lineage *lineage = p->lineage;
    return lineage->backup_count == 0
               ? arena_printf(p->arena, "lineage %" PRIx64 " has WAL segments but no good backup to apply them to",
                              lineage->about.id)
               : arena_printf(p->arena, "lineage %" PRIx64 " has no good backup: %s is corrupt (%s)", lineage->about.id,
                              lineage->backups[0].name, lineage->backups[0].damage);
}

const char *backup_plan_make(struct arena *arena, const struct backup_lineage *lineage,
                             const struct backup_manifest *backup, struct backup_restore_goal aim,
                             bool allow_incomplete, struct backup_plan *out)
{
    const struct planning p = {.arena = arena, .lineage = lineage, .only = backup, .aim = aim};
    *out = (struct backup_plan){
        .lineage = lineage, .aim = aim, .allow_incomplete = allow_incomplete && backup_restore_goal_is_latest(aim)};
    if (backup == NULL && backup_lineage_newest_good(lineage) == NULL) {
        return refuse_without_backup(&p);
    }
    const char *error = aim.time_s != 0 ? check_clocks(&p) : NULL;
    if (error != NULL) {
        return error;
    }
    if (!plan_replay(&p, out) && !plan_cut(&p, out)) {
        return refuse(&p);
    }
    out->warning = backup_restore_goal_is_latest(aim) ? find_shortfall(&p, out) : NULL;
    return out->warning == NULL || allow_incomplete
               ? NULL
               : arena_printf(arena, "%s. To restore without the later writes, pass --allow-incomplete", out->warning);
}
