/* The recovery point and the times of writes. No write waits for the archive for more than two intervals, a clean stop
 * leaves none behind, and a time selects the same writes on every member and in every restore. */
#include "chaos/recovery/world_impl.h"

#include <inttypes.h>

enum { STARTUP_MS = 1000 };

/* --- the recovery point ------------------------------------------------------------------------------------------- */

void point_file_written(struct node *n, const struct object *o)
{
    struct archive_end *end = &n->incarnation->archives[node_prefix(n)];
    struct backup_segment segment;
    struct backup_manifest manifest;
    uint64_t index = 0;
    if (backup_segment_parse(strchr(o->key, '/') + 1, &segment)) {
        index = segment.last.index;
        /* A member that catches up needs a job for each of the short WAL's files. */
        n->able_since_ms = n->world->short_wal || n->world->per_member ? n->world->now_ms : n->able_since_ms;
    } else if (backup_manifest_parse(buffer_bytes(&o->data), &manifest)) {
        index = manifest.index;
        end->lineage = manifest.lineage.id;
    }
    end->index = index > end->index ? index : end->index;
}

static uint64_t archived_index(const struct incarnation *i)
{
    uint64_t index = 0;
    for (size_t prefix = 0; prefix < HISTORY_PREFIXES; prefix++) {
        index = i->archives[prefix].index > index ? i->archives[prefix].index : index;
    }
    return index;
}

/* The oldest write that this member has applied and no destination has; may be NULL. */
static const struct state *oldest_waiting(const struct node *n)
{
    const struct incarnation *i = n->incarnation;
    const uint64_t archived = archived_index(i);
    size_t k = i->count;
    while (k > 0 && i->states[k - 1].index > archived) {
        k--;
    }
    return k < i->count && i->states[k].index <= kv_applied_index(core_kv(n->machine.core)) ? &i->states[k] : NULL;
}

/* False if the member cannot reach its destination, or if only a full backup can continue the archive there. */
static bool can_archive(const struct node *n)
{
    const struct world *w = n->world;
    if (w->backups.archive_interval_ms == 0 || n->machine.core == NULL || !core_ready(n->machine.core) || n->doomed) {
        return false;
    }
    const struct archive_end *end = &n->incarnation->archives[node_prefix(n)];
    return w->now_ms >= n->offline_until_ms && w->bucket.failure_percent == 0 && !w->files_broken &&
           !n->incarnation->shares_lineage && end->lineage == core_lineage(n->machine.core)->id &&
           end->index >= n->gap_index && wal_first_index(n->machine.log.wal) <= end->index + 1;
}

/* A member that finds a gap skips the entries that it has, and leaves them to a full backup. */
static void notice_gap(struct node *n)
{
    if (n->machine.core == NULL) {
        n->gaps = n->gap_index = 0;
    } else if (backup_agent_stats(n->agent)->gaps != n->gaps) {
        n->gaps = backup_agent_stats(n->agent)->gaps;
        n->gap_index = kv_applied_index(core_kv(n->machine.core));
    }
}

static void notice_applied(struct node *n)
{
    const uint64_t applied = n->machine.core == NULL ? 0 : kv_applied_index(core_kv(n->machine.core));
    if (n->applied + APPLY_TIMES < applied) {
        n->applied = applied - APPLY_TIMES;
    }
    while (n->applied < applied) {
        n->applied_ms[++n->applied % APPLY_TIMES] = n->world->now_ms;
    }
    n->applied = applied;
}

/* Each member that has a write and can archive it is responsible for it, whoever leads. A member does not know how long
 * a write waited before its start, so the age starts again then. */
void point_check_age(struct node *n)
{
    struct world *w = n->world;
    notice_gap(n);
    notice_applied(n);
    const struct state *waiting = can_archive(n) ? oldest_waiting(n) : NULL;
    if (waiting == NULL || w->now_ms < n->machine.started_ms + STARTUP_MS ||
        w->now_ms < n->queues[BACKUP_QUEUE_ARCHIVE].slow_until_ms) {
        n->able_since_ms = w->now_ms;
        return;
    }
    const uint64_t applied_ms = n->applied_ms[waiting->index % APPLY_TIMES];
    const uint64_t age_ms = w->now_ms - (applied_ms > n->able_since_ms ? applied_ms : n->able_since_ms);
    if (age_ms > 2 * w->backups.archive_interval_ms) {
        world_fail(w, "m%u has had revision %" PRId64 " for more than two intervals, and it is not archived",
                   n->machine.slot, waiting->revision);
    } else if (backup_agent_archive_lag_ms(n->agent) < age_ms) {
        world_fail(w,
                   "m%u reports an archive lag of %" PRIu64 " ms, but revision %" PRId64 " has waited %" PRIu64 " ms",
                   n->machine.slot, backup_agent_archive_lag_ms(n->agent), waiting->revision, age_ms);
    }
}

void point_stop_cleanly(struct node *n)
{
    struct world *w = n->world;
    machine_turn(&n->machine);
    const bool able = can_archive(n);
    host_flush(n);
    notice_gap(n);
    const struct state *waiting = able && can_archive(n) ? oldest_waiting(n) : NULL;
    if (waiting != NULL) {
        world_fail(w, "m%u stopped cleanly without archiving revision %" PRId64, n->machine.slot, waiting->revision);
    }
    machine_kill(&n->machine);
}

/* --- times -------------------------------------------------------------------------------------------------------- */

/* A write that was in progress at the time may be on either side. */
void point_check_time(struct world *w, const char *what, const struct incarnation *i, size_t state, int64_t time_s,
                      bool complete)
{
    const uint64_t aim_ms = (uint64_t)(time_s * 1000 - HOST_EPOCH_MS);
    const struct state *s = &i->states[state];
    if (state >= i->inherited && s->sent_ms >= aim_ms) {
        world_fail(w, "%s to a time gave revision %" PRId64 ", which was written later", what, s->revision);
    }
    if (complete && state + 1 >= i->inherited && state + 1 < i->count && s[1].index != 0 && s[1].time_ms < aim_ms) {
        world_fail(w, "%s to a time silently lacks revision %" PRId64 ", which was written %" PRIu64 " ms before it",
                   what, s[1].revision, aim_ms - s[1].time_ms);
    }
}

/* `kedgectl undelete --at` starts with a linearizable read, and then asks the member for the revision at that time. */
void point_try_undelete(struct node *n)
{
    struct world *w = n->world;
    const struct incarnation *i = n->incarnation;
    struct kv *kv = core_kv(n->machine.core);
    if (w->clocks_broken || kv_applied_index(kv) != i->applied) {
        return;
    }
    const uint64_t now_s = (uint64_t)machine_wall_ms(&n->machine) / 1000;
    for (int64_t time_s = (int64_t)now_s; time_s > (int64_t)now_s - 30 && time_s * 1000 > HOST_EPOCH_MS; time_s--) {
        struct moment then;
        if (kv_moment_at(kv, time_s, &then) == 0 && !then.late) {
            const struct state *s = history_at(i, then.index == UINT64_MAX ? kv_revision(kv) : then.revision);
            world_count(w, RECOVERY_UNDELETES);
            point_check_time(w, "an undelete", i, (size_t)(s - i->states), time_s, true);
        }
    }
}
