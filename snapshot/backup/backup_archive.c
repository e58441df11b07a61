/* Archives WAL segments to the backup destination for point-in-time recovery. */
#include "snapshot/backup/backup_archive.h"

#include "base/error.h"
#include "snapshot/backup/backup_proof.h"
#include "snapshot/stream/zstd.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MUCH ((size_t)2 << 20) /* after a segment this large the next comes soon, so the buffer is kept */

/* Above this write rate, in bytes per second, segments are not compressed, because the member needs its CPU. */
#define PACKED_A_SECOND ((uint64_t)4 << 20)

/* A segment above SMALL is compressed only if it shrinks to this percentage. The WAL's framing alone yields about
 * 75. */
#define WORTH_IT 66
#define SMALL ((size_t)64 << 10)

void backup_archive_free(struct backup_archive *a)
{
    wal_excerpt_free(&a->excerpt);
}

/* --- finding the end of the archive ------------------------------------------------------------------------------- */

static void go_to_segment(struct backup_archive *a, const struct backup_segment *segment)
{
    a->last = segment->last;
    a->revision = segment->revision;
    a->time_s = segment->time_s;
    a->proof = segment->proof_after;
}

static void skip_to(struct backup_archive *a, const struct backup_moment *goal)
{
    a->last = (struct raft_position){.index = goal->index};
    a->revision = goal->revision;
    a->time_s = goal->time_s;
    a->proof = 0;
}

static void set_need(struct backup_archive *a, enum backup_need need, uint64_t gap_after, const char *why)
{
    a->need = need;
    a->gap_after = gap_after;
    snprintf(a->why, sizeof a->why, "%s", why);
}

/* Continues after the last segment if this member's WAL has the next entry, and otherwise after the newest backup. */
static void find_end(struct backup_archive *a, const struct backup_lineage *lineage,
                     const struct backup_manifest *backup)
{
    const struct backup_segment *end = NULL;
    for (size_t i = 0; i < lineage->segment_count; i++) {
        end = end == NULL || lineage->segments[i].last.index > end->last.index ? &lineage->segments[i] : end;
    }
    bool can_continue =
        end != NULL && end->last.index + 1 >= wal_first_index(a->wal) && end->last.index >= a->skipped.index;
    if (end != NULL && (backup == NULL || end->last.index >= backup->index || can_continue)) {
        go_to_segment(a, end);
    } else if (backup != NULL) {
        a->last = (struct raft_position){.index = backup->index}; /* a manifest has no term */
        a->revision = backup->revision;
        a->time_s = backup->state_s - 1; /* the position at the start of that second is still to be written */
        a->proof = backup->proof;
    }
}

static void inspect(struct backup_archive *a, const struct backup_lineage *lineage, uint64_t committed)
{
    const struct backup_manifest *backup = backup_lineage_newest_good(lineage);
    const struct backup_tips tips = backup_tips_of(lineage);
    uint64_t reached = backup != NULL ? backup_reach(lineage, backup).end.index : 0;
    if (lineage != NULL) {
        find_end(a, lineage, backup);
    }
    if (a->last.index < a->skipped.index) {
        skip_to(a, &a->skipped);
    }
    if (backup == NULL) {
        set_need(a, BACKUP_NEED_FIRST, 0, "");
    } else if (backup_tips_differ(&tips, a->wal, committed)) {
        set_need(a, BACKUP_NEED_DIVERGED, 0, "");
    } else if (reached < lineage->end.index || reached < a->skipped.index) {
        set_need(a, BACKUP_NEED_GAP, reached, "a WAL segment or a backup is missing from the destination");
    } else {
        set_need(a, BACKUP_NEED_NONE, 0, "");
    }
}

static int read_and_inspect(struct backup_archive *a, uint64_t committed, bool recent_names)
{
    const struct backup_shortcuts shortcuts = {
        .cached_manifests = true,
        .recent_names = recent_names,
        .newest_backups = true,
        .follower = {
            .cluster_id = a->cluster_id, .lineage = a->lineage, .fork_revision = a->fork_revision, .hurried = true}};
    struct backup_catalog catalog;
    int error = backup_catalog_skim(a->store, &shortcuts, &catalog);
    if (error == 0) {
        inspect(a, backup_catalog_lineage(&catalog, a->lineage), committed);
    }
    backup_catalog_free(&catalog);
    return error;
}

int backup_archive_find_end(struct backup_archive *a, uint64_t committed)
{
    /* Remembered names can be stale, so only a full listing may confirm a need or end it. */
    return read_and_inspect(a, committed, a->need == BACKUP_NEED_NONE);
}

/* --- writing a segment -------------------------------------------------------------------------------------------- */

static int log_failed(struct backup_archive *a, int error, char *reason)
{
    snprintf(a->store->reason, sizeof a->store->reason, "%s", reason != NULL ? reason : error_text(error));
    free(reason);
    return error;
}

static bool is_packed(struct bytes segment, int64_t seconds)
{
    return segment.len <= SMALL ||
           (segment.len <= PACKED_A_SECOND * (uint64_t)(1 + seconds) && zstd_percent(segment) <= WORTH_IT);
}

/* Prepends the moment at which the segment starts, and returns a heap array. A restore from a backup at that point does
 * not read the previous segment, and without this moment it would replay past the requested time. */
static struct backup_moment *with_start(const struct backup_archive *a, const struct backup_moment *moments,
                                        size_t *count)
{
    struct backup_moment *all = mem_alloc((*count + 1) * sizeof *all);
    size_t added = a->time_s != 0 && a->time_s <= moments[0].time_s && a->last.index < moments[0].index;
    all[0] = (struct backup_moment){.time_s = a->time_s, .revision = a->revision, .index = a->last.index};
    memcpy(all + added, moments, *count * sizeof *all);
    *count += added;
    return all;
}

/* Stores the excerpt as a segment, with the moments that it covers. */
static int put(struct backup_archive *a, uint32_t proof_before, const struct backup_moment *moments, size_t count)
{
    const struct wal_excerpt *x = &a->excerpt;
    while (count > 0 && moments[count - 1].index > x->last.index) {
        count--;
    }
    /* After a clock has stepped back, the timeline can return a moment that was archived long ago. */
    const bool advances = count > 0 && moments[count - 1].index >= x->before.index;
    struct backup_segment segment = {.cluster_id = a->cluster_id,
                                     .lineage = a->lineage,
                                     .proof_before = proof_before,
                                     .proof_after = backup_proof_at(a->wal, x->last.index),
                                     .first = x->before.index + 1,
                                     .last = x->last,
                                     .revision = advances ? moments[count - 1].revision : a->revision,
                                     .time_s = advances ? moments[count - 1].time_s : a->time_s};
    struct backup_moment *all = with_start(a, moments, &count);
    struct backup_content content = {.segment = {.data = (uint8_t *)(uintptr_t)x->segment.data,
                                                 .len = x->segment.len,
                                                 .capacity = x->segment.len + WAL_EXCERPT_SPARE},
                                     .plain = !is_packed(x->segment, segment.time_s - a->time_s),
                                     .before_term = x->before.term != 0 ? x->before.term : a->last.term,
                                     .moments = all,
                                     .count = count};
    int error = backup_segment_put(a->store, &segment, &content);
    free(all);
    if (error == 0) {
        go_to_segment(a, &segment);
        a->written++;
    }
    return error;
}

static bool is_same_history(const struct backup_archive *a, uint32_t own_proof)
{
    uint64_t there = a->last.term, here = a->excerpt.before.term;
    return (there == 0 || here == 0 || there == here) && !backup_proofs_differ(a->proof, own_proof);
}

int backup_archive_write(struct backup_archive *a, const struct backup_moment *moments, size_t count)
{
    const struct backup_moment *goal = &moments[count - 1];
    char *reason = NULL;
    if (a->last.index == 0) {
        skip_to(a, goal); /* the first backup will be at or after this point */
    }
    if (a->last.index >= goal->index) {
        return 0;
    }
    uint32_t own_proof = backup_proof_at(a->wal, a->last.index);
    int error = wal_excerpt_take(&a->excerpt, a->wal, (struct wal_metadata){a->member_id, a->cluster_id},
                                 a->last.index + 1, goal->index, BACKUP_SEGMENT_BYTES, &reason);
    if (error == ERR_CORRUPT_DATA || error == ERR_IO) {
        snprintf(a->damage, sizeof a->damage, "%s", reason);
    }
    if (error == ERR_ABSENT || error == ERR_CORRUPT_DATA) {
        set_need(a, BACKUP_NEED_GAP, a->last.index,
                 error == ERR_ABSENT ? "this member's WAL no longer has the entries that the archive lacks" : reason);
        a->skipped = *goal;
        skip_to(a, goal);
        free(reason);
        error = 0;
    } else if (error != 0) {
        error = log_failed(a, error, reason);
    } else if (!is_same_history(a, own_proof)) {
        set_need(a, BACKUP_NEED_DIVERGED, 0, "");
    } else {
        error = put(a, own_proof, moments, count);
    }
    if (a->excerpt.segment.len < MUCH) {
        backup_archive_free(a);
    }
    return error;
}
