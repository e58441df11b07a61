/* The gates for rolling restarts. Whatever is unknown about a member counts against it. */
#include "core/health/cluster_view.h"

#include "core/health/finding_kinds.h"
#include "kv/rpc.pb-c.h"
#include <inttypes.h>

#define CAUGHT_UP_ENTRIES 1000

/* Why the member has not caught up, as the rest of a sentence about it; NULL if it has. */
static const char *why_not_caught_up(const struct cluster_view *view, const struct member_view *member)
{
    if (member->stop_announced) {
        return "is stopped";
    }
    if (member->presence != PRESENCE_RESPONDING) {
        return "is not answering";
    }
    if (view->leader == 0 || member->vitals->leader != view->leader) {
        return "does not follow the leader";
    }
    /* Members respond at different moments, so one second of the leader's writes is tolerated too. */
    const struct member_view *leader = view_member(view, view->leader);
    double tolerance = CAUGHT_UP_ENTRIES + (leader == NULL ? 0 : leader->vitals->applied_per_s);
    uint64_t lag = view->newest_applied - member->vitals->applied;
    if (member->vitals->applied == 0 || (double)lag > tolerance) {
        return view_printf(view, "is %" PRIu64 " entries behind", lag);
    }
    return NULL;
}

/* The data on a removed member's host has no bearing on a restart, and is reported for minutes after it is gone. */
static bool closes_gate(const Kedgepb__Finding *finding)
{
    const bool is_about_removed =
        finding->n_members == 0 && strcmp(finding->kind, finding_kinds[FINDING_HISTORY_CONFLICT].name) == 0;
    return finding->severity == KEDGEPB__SEVERITY__CRITICAL && !is_about_removed;
}

struct gate gate_ready(struct arena *arena, const struct diagnosis_member *members, size_t count)
{
    const struct diagnosis diagnosis = diagnose(arena, members, count);
    const struct cluster_view view = view_of(arena, members, count);
    for (size_t i = 0; i < diagnosis.finding_count; i++) {
        if (closes_gate(diagnosis.findings[i])) {
            return (struct gate){.reason = diagnosis.findings[i]->sentence};
        }
    }
    if (view.leader == 0) {
        return (struct gate){.reason = "There is no leader."};
    }
    view_each(member, &view)
    {
        const char *why = why_not_caught_up(&view, member);
        why = why == NULL && member->vitals->starting ? "does not serve clients yet" : why;
        why = why == NULL && member->vitals->promoting ? "is not a voter yet" : why;
        if (why != NULL) {
            return (struct gate){.reason = arena_printf(arena, "%s %s.", member->name, why)};
        }
    }
    return (struct gate){.open = true, .reason = "Every member answers and has caught up."};
}

/* kedge applies a committed entry before its own sync. An older release does not report its durable index. There, a
 * sync that has been waiting for much of the entry's age may be the one for that entry. */
static bool has_stored(const Kedgepb__Vitals *vitals, struct gate_entry entry)
{
    bool synced = vitals->durable != 0 ? vitals->durable >= entry.index
                                       : vitals->syncs == NULL || vitals->syncs->waiting_ms <= entry.age_ms / 2;
    return entry.index == 0 || (vitals->applied >= entry.index && synced);
}

/* Why a quorum cannot rely on the member; NULL if it can. */
static const char *why_not_reliable(const struct cluster_view *view, const struct member_view *member,
                                    struct gate_entry entry)
{
    const Kedgepb__Vitals *vitals = member->vitals;
    if (vitals->files_missing) {
        return "has lost its data files";
    }
    if (vitals->disk_full) {
        return "has a full disk";
    }
    if (vitals->syncs != NULL && (vitals->syncs->waiting_ms >= STALLED_MS || vitals->syncs->ms >= STALLED_MS)) {
        return "has a stalled disk";
    }
    if (member_is_corrupt(view, member) || member_has_alarm(view, member, ETCDSERVERPB__ALARM_TYPE__CORRUPT)) {
        return "has corrupt data";
    }
    const char *why = why_not_caught_up(view, member);
    return why != NULL || has_stored(vitals, entry) ? why : "has not stored a new entry";
}

uint64_t gate_next_index(const struct diagnosis_member *members, size_t count)
{
    uint64_t last = 0;
    for (size_t i = 0; i < count; i++) {
        const Kedgepb__Vitals *vitals = members[i].vitals;
        if (vitals != NULL) {
            last = vitals->committed > last ? vitals->committed : last;
            last = vitals->durable > last ? vitals->durable : last;
        }
    }
    return last + 1;
}

static bool are_connected(const struct member_view *a, const struct member_view *b)
{
    const Kedgepb__Link *there = view_link(a, b), *back = view_link(b, a);
    return (there == NULL || there->reached) && (back == NULL || back->reached);
}

/* Whether the candidates include `size` members that are all connected to each other. Connections through one member
 * are not enough, because that member's log may be too old to win an election. */
static bool has_connected_group(const struct cluster_view *view, struct member_set candidates, size_t size)
{
    size_t *chosen = arena_alloc(view->arena, (size + 1) * sizeof *chosen);
    size_t count = 0, next = 0;
    while (count < size) {
        if (next == candidates.count) {
            if (count == 0) {
                return false;
            }
            next = chosen[--count] + 1;
            continue;
        }
        bool fits = true;
        for (size_t i = 0; i < count; i++) {
            fits &= are_connected(candidates.members[chosen[i]], candidates.members[next]);
        }
        if (fits) {
            chosen[count++] = next;
        }
        next++;
    }
    return true;
}

struct gate gate_safe_to_stop(struct arena *arena, const struct diagnosis_member *members, size_t count, uint64_t id,
                              struct gate_entry entry)
{
    const struct cluster_view view = view_of(arena, members, count);
    if (view_member(&view, id) == NULL) {
        return (struct gate){.reason = arena_printf(arena, "The cluster has no member %" PRIx64 ".", id)};
    }
    if (view.leader == 0) {
        return (struct gate){.reason = "There is no leader."};
    }
    struct member_set remaining = view_select(&view, NULL);
    const char *obstacles = "";
    view_each(member, &view)
    {
        if (member->id == id || member->learner) {
            continue;
        }
        const char *why = why_not_reliable(&view, member, entry);
        if (why == NULL) {
            member_set_add(&remaining, member);
        } else {
            obstacles = arena_printf(arena, "%s%s %s %s", obstacles, *obstacles == '\0' ? ":" : ";", member->name, why);
        }
    }
    const char *needs = arena_printf(arena, "A quorum needs %zu of %zu members", view.quorum, view.voters);
    if (remaining.count < view.quorum) {
        return (struct gate){.reason =
                                 arena_printf(arena, "%s, and %zu would remain%s.", needs, remaining.count, obstacles)};
    }
    const char *names = view_names(&view, remaining);
    if (!has_connected_group(&view, remaining, view.quorum)) {
        return (struct gate){.reason =
                                 arena_printf(arena, "%s, and %s are not all connected to each other.", needs, names)};
    }
    return (struct gate){.open = true, .reason = arena_printf(arena, "%s, and %s would remain.", needs, names)};
}
