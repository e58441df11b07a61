/* Replays archived WAL segments onto a restored backup, for point-in-time recovery. */
#include "core/backup/rebuild.h"

#include "base/canary.h"
#include "base/error.h"
#include "core/member/replay.h"
#include "snapshot/backup/backup_chain.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { AIM_REACHED = 1 };

struct replaying {
    struct backup_chain chain; /* must be first: callbacks cast it to this struct */
    struct backup_rebuild *rebuild;
    struct replay *replay;
    uint64_t until;                       /* the last entry to apply, once that is known */
    const struct backup_content *content; /* of the current segment */
    size_t moment;                        /* index of its first moment that has not been passed */
    int backend_error;
    bool other_history;
    struct backup_moment undated; /* the moment at `until`, if it is late; otherwise zero */
};

static void take_content(struct backup_chain *chain, const struct backup_content *content)
{
    struct replaying *r = (struct replaying *)chain;
    int64_t aim_s = r->rebuild->plan->aim.time_s;
    r->content = content;
    r->moment = 0;
    for (size_t i = 0; i < content->count && aim_s != 0; i++) {
        const struct backup_moment *moment = &content->moments[i];
        if (moment->time_s >= aim_s && moment->index < r->until) {
            bool late = i + 1 < content->count && memcmp(moment, moment + 1, sizeof *moment) == 0;
            r->until = moment->index;
            r->undated = late ? *moment : (struct backup_moment){0};
        }
    }
}

/* Checks the revision against the segment's moments, which record the cluster's revision after an entry. For segments
 * of older releases, this is the only proof that they belong to the same history. */
static void follow_moments(struct replaying *r, uint64_t index)
{
    while (r->moment < r->content->count && r->content->moments[r->moment].index < index) {
        r->moment++;
    }
    if (r->moment < r->content->count) {
        const struct backup_moment *moment = &r->content->moments[r->moment];
        r->rebuild->reached.time_s = moment->time_s;
        r->other_history =
            moment->index == index && moment->revision != replay_revision(r->replay) && !CANARY(LINEAGE_IS_CLUSTER_ID);
    }
}

static int take_entry(struct backup_chain *chain, const struct raft_entry *entry)
{
    struct replaying *r = (struct replaying *)chain;
    int64_t aim = r->rebuild->plan->aim.revision;
    if (entry->index > r->until || (aim != 0 && replay_revision(r->replay) >= aim)) {
        return AIM_REACHED;
    }
    r->backend_error = replay_entry(r->replay, entry);
    if (r->backend_error == 0) {
        follow_moments(r, entry->index);
    }
    return r->other_history ? ERR_CORRUPT_DATA : r->backend_error;
}

static const char *explain(struct replaying *r, const struct backup_segment *segment, struct arena *arena)
{
    struct backup_rebuild *rebuild = r->rebuild;
    if (r->backend_error != 0) {
        return arena_printf(arena, "cannot apply %s: %s", segment->name, error_text(r->backend_error));
    }
    if (r->other_history) {
        return arena_printf(
            arena,
            "%s does not continue the Raft log of %s: two clusters with the same id have written to this "
            "destination. Restore a backup by its file name, or an earlier point with --at or --revision",
            segment->name, rebuild->plan->backup->name);
    }
    const char *text = arena_printf(arena, "%s; the WAL archive is usable up to revision %" PRId64,
                                    rebuild->store->reason, replay_revision(r->replay));
    if (rebuild->plan->allow_incomplete) {
        rebuild->warning = text;
        return NULL;
    }
    return backup_restore_goal_is_latest(rebuild->plan->aim)
               ? arena_printf(arena, "%s. To restore without the later writes, pass --allow-incomplete", text)
               : text;
}

static const char *apply_segments(struct replaying *r, struct arena *arena)
{
    struct backup_rebuild *rebuild = r->rebuild;
    const struct backup_plan *plan = rebuild->plan;
    int error = 0;
    for (size_t i = 0; i < plan->segment_count && error == 0 && r->chain.at.index < r->until; i++) {
        if (rebuild->progress != NULL && !rebuild->progress(rebuild, i)) {
            return "interrupted";
        }
        error = backup_chain_read(&r->chain, plan->segments[i]);
        if (error < 0) {
            return explain(r, plan->segments[i], arena);
        }
        if (plan->aim.revision != 0 && replay_revision(r->replay) >= plan->aim.revision) {
            break;
        }
    }
    if (r->undated.time_s != 0) {
        return arena_printf(arena,
                            "the state at %s is unknown: the member that archived the writes near revision %" PRId64
                            " did not know their times. Use --revision, or a time after %s",
                            backup_time_text(arena, plan->aim.time_s), r->undated.revision,
                            backup_time_text(arena, r->undated.time_s));
    }
    return NULL;
}

static const char *replay_segments(struct backup_rebuild *rebuild, struct backend *backend, struct arena *arena)
{
    const struct backup_plan *plan = rebuild->plan;
    struct replaying r = {
        .chain = {.store = rebuild->store, .keys = rebuild->keys, .content = take_content, .entry = take_entry},
        .rebuild = rebuild,
        .until = plan->aim.index != 0 ? plan->aim.index : UINT64_MAX};
    char *reason = NULL;
    const char *text = NULL;
    int error = replay_open(backend, &r.replay, &reason);
    if (error == 0) {
        backup_chain_start(&r.chain, plan->backup);
        r.chain.at = replay_at(r.replay);
        text = r.chain.at.index == plan->backup->index
                   ? apply_segments(&r, arena)
                   : arena_printf(arena, "%s is not the snapshot that its manifest describes", plan->backup->name);
        /* replay_end finishes a compaction. A restore to the backup's own index replays nothing and so leaves it unfinished,
         * and two restores that reach one index must have one fingerprint. */
        error = text == NULL && replay_at(r.replay).index > plan->backup->index ? replay_end(r.replay) : 0;
        rebuild->reached.index = replay_at(r.replay).index;
        rebuild->reached.revision = replay_revision(r.replay);
    }
    text = error != 0 ? arena_printf(arena, "%s", reason != NULL ? reason : error_text(error)) : text;
    free(reason);
    replay_free(r.replay);
    return text;
}

const char *backup_rebuild(struct backup_rebuild *rebuild, struct backend *backend, struct arena *arena)
{
    const struct backup_plan *plan = rebuild->plan;
    struct backup_point *reached = &rebuild->reached;
    *reached = plan->cut_revision != 0
                   ? (struct backup_point){0, plan->cut_revision, plan->time_s}
                   : (struct backup_point){plan->backup->index, plan->backup->revision, plan->time_s};
    const char *error = plan->segment_count > 0 ? replay_segments(rebuild, backend, arena) : NULL;
    if (error != NULL) {
        return error;
    }
    reached->time_s = plan->aim.time_s != 0 && plan->cut_revision == 0 ? plan->aim.time_s : reached->time_s;
    if (plan->aim.revision != 0 && reached->revision != plan->aim.revision) {
        return arena_printf(arena, "the archived WAL leads to revision %" PRId64 ", not to %" PRId64, reached->revision,
                            plan->aim.revision);
    }
    if (plan->last_revision != 0 && reached->revision > plan->last_revision) {
        return arena_printf(
            arena,
            "the lineage that you named did not exist at that time. Its ancestor was at revision %" PRId64
            " then, after the fork at revision %" PRId64 ". To restore that state, pass --lineage %" PRIx64,
            reached->revision, plan->last_revision, plan->lineage->about.id);
    }
    return NULL;
}
