/* Walks a lineage's log backward, so that each backup builds on what was found for the later ones. */
#include "snapshot/backup/backup_reach.h"

#include <stdlib.h>

/* Each position in an array moves in one direction only. */
struct walk {
    const struct backup_manifest *backups;
    const struct backup_segment *segments;
    size_t segment_count;

    const struct backup_segment **path; /* the segments that end later than all before them; a replay skips the rest */
    size_t path_left;                   /* how many of them the walk has not passed */
    struct backup_reach run;            /* the path from there to its next gap */

    struct backup_point quiet; /* backups show that nothing was written after this index until this time */
    size_t newer_backups;      /* the number of backups after the current one in the log */
    size_t after_gap;          /* the first segment that starts too late to continue the current backup */
};

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static void find_path(struct walk *w)
{
    uint64_t end = 0;
    for (size_t i = 0; i < w->segment_count; i++) {
        if (w->segments[i].last.index > end) {
            end = w->segments[i].last.index;
            w->path[w->path_left++] = &w->segments[i];
        }
    }
}

/* Extends a reach with the run, unless there is a gap between them. */
static void append_run(const struct walk *w, struct backup_reach *reach)
{
    if (w->run.count > 0 && w->run.segments[0]->first <= reach->end.index + 1) {
        reach->end.index = w->run.end.index;
        reach->end.revision = later(reach->end.revision, w->run.end.revision);
        reach->end.time_s = later(reach->end.time_s, w->run.end.time_s);
        reach->count += w->run.count;
    }
}

static void follow_archive(struct walk *w, const struct backup_manifest *backup, struct backup_reach *reach)
{
    while (w->path_left > 0 && w->path[w->path_left - 1]->last.index > backup->index) {
        const struct backup_segment *segment = w->path[--w->path_left];
        struct backup_reach run = {.end = {segment->last.index, segment->revision, segment->time_s},
                                   .segments = &w->path[w->path_left],
                                   .count = 1};
        append_run(w, &run);
        w->run = run;
    }
    reach->segments = w->run.segments;
    append_run(w, reach);
}

/* A later backup with nothing new in it shows that nothing was written until then. */
static void add_quiet_time(struct walk *w, const struct backup_manifest *backup, struct backup_reach *reach)
{
    if (w->quiet.index != reach->end.index || w->quiet.time_s < backup->state_s - 1) {
        w->quiet = (struct backup_point){.index = reach->end.index, .time_s = backup->state_s - 1};
    }
    reach->end.time_s = later(reach->end.time_s, w->quiet.time_s);
}

static void find_missing(struct walk *w, const struct backup_manifest *backup, struct backup_reach *reach)
{
    while (w->backups[w->newer_backups].index > backup->index) {
        w->newer_backups++;
    }
    while (w->after_gap > 0 && w->segments[w->after_gap - 1].first - 1 > reach->end.index) {
        w->after_gap--;
    }
    const uint64_t next_backup = w->newer_backups > 0 ? w->backups[w->newer_backups - 1].index : UINT64_MAX;
    for (size_t i = w->after_gap; i < w->segment_count && w->segments[i].first <= next_backup; i++) {
        if (w->segments[i].last.index <= next_backup) {
            reach->missing_first = reach->end.index + 1;
            reach->missing_last = w->segments[i].first - 1;
            return;
        }
    }
}

static int latest_first(const void *left, const void *right)
{
    const struct backup_manifest *a = *(const struct backup_manifest *const *)left;
    const struct backup_manifest *b = *(const struct backup_manifest *const *)right;
    return a->index != b->index ? (a->index < b->index) - (a->index > b->index)
                                : (a->state_s < b->state_s) - (a->state_s > b->state_s);
}

const struct backup_reach *backup_reach_all(struct arena *arena, const struct backup_manifest *backups,
                                            size_t backup_count, const struct backup_segment *segments,
                                            size_t segment_count)
{
    struct walk w = {.backups = backups,
                     .segments = segments,
                     .segment_count = segment_count,
                     .path = arena_alloc(arena, (segment_count + 1) * sizeof(void *)),
                     .after_gap = segment_count};
    struct backup_reach *reaches = arena_alloc(arena, (backup_count + 1) * sizeof *reaches);
    const struct backup_manifest **order = mem_alloc((backup_count + 1) * sizeof(void *));
    for (size_t i = 0; i < backup_count; i++) {
        order[i] = &backups[i];
    }
    qsort(order, backup_count, sizeof(void *), latest_first);
    find_path(&w);
    for (size_t i = 0; i < backup_count; i++) {
        const struct backup_manifest *backup = order[i];
        struct backup_reach *reach = &reaches[backup - backups];
        *reach = (struct backup_reach){.end = {backup->index, backup->revision, backup_manifest_state_s(backup)}};
        if (backup->index > 0) { /* the first release wrote no index */
            follow_archive(&w, backup, reach);
            add_quiet_time(&w, backup, reach);
            find_missing(&w, backup, reach);
        }
    }
    free(order);
    return reaches;
}
