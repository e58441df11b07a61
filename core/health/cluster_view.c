/* Builds the view of a cluster, and provides queries on it. */
#include "core/health/cluster_view.h"

#include "base/text/escape.h"
#include "core/quorum.h"
#include <inttypes.h>
#include <stdlib.h>

#define SLOW_SYNC_MS 100
#define TEXT_BYTES 400

static const Kedgepb__Vitals no_vitals = KEDGEPB__VITALS__INIT;

/* Members can share a client URL by mistake, so the response may come from another member. */
static const Kedgepb__Vitals *own_vitals(const struct diagnosis_member *member)
{
    return member->vitals != NULL && (member->vitals->id == 0 || member->vitals->id == member->id) ? member->vitals
                                                                                                   : NULL;
}

uint64_t diagnosis_leader(const struct diagnosis_member *members, size_t count)
{
    uint64_t leader = 0, term = 0;
    size_t most = 0;
    for (size_t i = 0; i < count; i++) {
        const Kedgepb__Vitals *vitals = own_vitals(&members[i]);
        size_t votes = 0;
        for (size_t j = 0; vitals != NULL && vitals->leader != 0 && j < count; j++) {
            votes += own_vitals(&members[j]) != NULL && members[j].vitals->leader == vitals->leader;
        }
        if (votes > most || (votes > 0 && votes == most && vitals->term > term)) {
            leader = vitals->leader;
            term = vitals->term;
            most = votes;
        }
    }
    return leader;
}

bool diagnosis_slow_disk(double ms, double waiting_ms)
{
    return ms >= SLOW_SYNC_MS || waiting_ms >= STALLED_MS;
}

/* --- members ------------------------------------------------------------------------------------------------------ */

struct member_view *view_member(const struct cluster_view *view, uint64_t id)
{
    view_each(member, view)
    {
        if (member->id == id) {
            return member;
        }
    }
    return NULL;
}

const Kedgepb__Link *view_link(const struct member_view *from, const struct member_view *to)
{
    for (size_t i = 0; i < from->vitals->n_links; i++) {
        if (from->vitals->links[i]->to == to->id) {
            return from->vitals->links[i];
        }
    }
    return NULL;
}

bool link_is_refused(const Kedgepb__Link *link)
{
    return link != NULL && !link->reached && link->cause >= KEDGEPB__LINK__CAUSE__CERTIFICATE &&
           link->cause <= KEDGEPB__LINK__CAUSE__REMOVED;
}

bool member_has_alarm(const struct cluster_view *view, const struct member_view *member, int32_t type)
{
    view_each(reporter, view)
    {
        for (size_t i = 0; i < reporter->vitals->n_alarms; i++) {
            if (reporter->vitals->alarms[i]->type == type && reporter->vitals->alarms[i]->member == member->id) {
                return true;
            }
        }
    }
    return false;
}

bool member_is_corrupt(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->vitals->integrity != NULL && *member->vitals->integrity->corruption != '\0';
}

bool member_has_full_disk(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->vitals->disk_full;
}

bool voter_is_absent(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return !member->learner && (member->presence == PRESENCE_DOWN || member->presence == PRESENCE_RESTARTING);
}

bool view_needs_full_voter(const struct cluster_view *view)
{
    size_t full = 0, others = 0;
    view_each(member, view)
    {
        if (member->learner || voter_is_absent(view, member)) {
            continue;
        }
        full += member->vitals->disk_full;
        others += !member->vitals->disk_full;
    }
    return full > 0 && others < view->quorum;
}

bool member_has_slow_disk(const struct cluster_view *view, const struct member_view *member)
{
    const Kedgepb__Pace *syncs = member->vitals->syncs;
    (void)view;
    return syncs != NULL && diagnosis_slow_disk(syncs->ms, (double)syncs->waiting_ms);
}

bool voter_has_slow_disk(const struct cluster_view *view, const struct member_view *member)
{
    return !member->learner && member_has_slow_disk(view, member);
}

/* All members apply the same writes, so a report with the prefix is better than one in which it is hidden. */
static bool is_more_informative(const Kedgepb__Flood *a, const Kedgepb__Flood *b)
{
    return (a->group.len > 0) != (b->group.len > 0) ? a->group.len > 0 : a->writes_per_s > b->writes_per_s;
}

const Kedgepb__Flood *view_busiest(const struct cluster_view *view)
{
    const Kedgepb__Flood *busiest = NULL;
    view_each(member, view)
    {
        const Kedgepb__Flood *flood = member->vitals->flood;
        if (flood != NULL && flood->writes_per_s > 0 && (busiest == NULL || is_more_informative(flood, busiest))) {
            busiest = flood;
        }
    }
    /* A follower that catches up applies writes faster than clients sent them. */
    const struct member_view *leader = view_member(view, view->leader);
    const Kedgepb__Flood *actual = leader == NULL ? NULL : leader->vitals->flood;
    if (busiest == NULL || actual == NULL) {
        return busiest;
    }
    Kedgepb__Flood *corrected = arena_alloc(view->arena, sizeof *corrected);
    *corrected = actual->group.len > 0 ? *actual : *busiest;
    corrected->writes_per_s = actual->writes_per_s;
    return corrected;
}

/* --- the view ----------------------------------------------------------------------------------------------------- */

static void find_presence(const struct cluster_view *view, struct member_view *member)
{
    bool refused = false, running = member->client_error != NULL;
    view_each(peer, view)
    {
        const Kedgepb__Link *link = view_link(peer, member);
        refused |= link_is_refused(link);
        running |= link != NULL && link->reached;
        member->stop_announced |= link != NULL && link->restarting;
    }
    member->presence = member->vitals != &no_vitals ? PRESENCE_RESPONDING
                       : refused                    ? PRESENCE_REFUSED
                       : member->stop_announced     ? PRESENCE_RESTARTING
                       : running                    ? PRESENCE_RUNNING
                                                    : PRESENCE_DOWN;
}

static int ascending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* Makes each clock offset relative to the median clock instead of the caller's. */
static void compare_clocks(struct cluster_view *view)
{
    int64_t *offsets = arena_alloc(view->arena, (view->count + 1) * sizeof *offsets);
    size_t count = 0;
    view_each(member, view)
    {
        if (member->vitals->wall_ms != 0) {
            offsets[count++] = member->clock_ahead_ms;
        }
    }
    qsort(offsets, count, sizeof *offsets, ascending);
    view_each(member, view)
    {
        bool known = count > 0 && member->vitals->wall_ms != 0;
        member->clock_ahead_ms = known ? member->clock_ahead_ms - offsets[(count - 1) / 2] : 0;
        if (known && member->clock_ahead_ms == 0) {
            view->now_s = member->vitals->wall_ms / 1000;
        }
    }
}

struct cluster_view view_of(struct arena *arena, const struct diagnosis_member *members, size_t count)
{
    struct cluster_view view = {.arena = arena,
                                .members = arena_alloc(arena, (count + 1) * sizeof *view.members),
                                .count = count,
                                .leader = diagnosis_leader(members, count)};
    for (size_t i = 0; i < count; i++) {
        const struct diagnosis_member *member = &members[i];
        const Kedgepb__Vitals *vitals = own_vitals(member) == NULL ? &no_vitals : member->vitals;
        bool unnamed = *member->name == '\0';
        view.members[i] = (struct member_view){
            .id = member->id,
            .name = unnamed ? arena_printf(arena, "member %" PRIx64, member->id) : view_escape(&view, member->name),
            .client_error = member->refused == NULL || *member->refused == '\0' ? NULL : member->refused,
            .learner = member->learner,
            .never_started = unnamed,
            .vitals = vitals,
            .clock_ahead_ms = member->clock_ahead_ms};
        view.voters += !member->learner;
        view.newest_applied = vitals->applied > view.newest_applied ? vitals->applied : view.newest_applied;
    }
    view.quorum = quorum_size(view.voters);
    view_each(member, &view)
    {
        find_presence(&view, member);
    }
    compare_clocks(&view);
    return view;
}

/* --- sets and formatting ------------------------------------------------------------------------------------------ */

struct member_set view_select(const struct cluster_view *view, member_test *test)
{
    struct member_set set = {.members = arena_zalloc(view->arena, (view->count + 1) * sizeof(struct member_view *))};
    view_each(member, view)
    {
        if (test != NULL && test(view, member)) {
            set.members[set.count++] = member;
        }
    }
    return set;
}

struct member_set view_only(const struct cluster_view *view, struct member_view *member)
{
    struct member_set set = view_select(view, NULL);
    member_set_add(&set, member);
    return set;
}

void member_set_add(struct member_set *set, struct member_view *member)
{
    for (size_t i = 0; i < set->count; i++) {
        if (set->members[i] == member) {
            return;
        }
    }
    set->members[set->count++] = member;
}

const char *view_names(const struct cluster_view *view, struct member_set set)
{
    const char *list = "";
    for (size_t i = 0; i < set.count; i++) {
        const char *separator = i == 0 ? "" : i + 1 == set.count ? " and " : ", ";
        list = view_printf(view, "%s%s%s", list, separator, set.members[i]->name);
    }
    return list;
}

const char *view_escape(const struct cluster_view *view, const char *text)
{
    return escape_text_into(arena_alloc(view->arena, TEXT_BYTES), TEXT_BYTES, bytes_str(text));
}

const char *view_prefix(const struct cluster_view *view, const Kedgepb__Flood *flood, const char *if_hidden)
{
    return flood == NULL || flood->group.len == 0 ? if_hidden
                                                  : escape_text_into(arena_alloc(view->arena, ESCAPE_NAME), ESCAPE_NAME,
                                                                     bytes_of(flood->group.data, flood->group.len));
}

const char *view_duration(const struct cluster_view *view, int64_t seconds)
{
    static const struct {
        int64_t seconds;
        const char *name;
    } units[] = {{86400, "days"}, {3600, "hours"}, {60, "minutes"}};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (seconds >= 2 * units[i].seconds) {
            return view_printf(view, "%" PRId64 " %s", seconds / units[i].seconds, units[i].name);
        }
    }
    return view_printf(view, "%" PRId64 " s", seconds);
}
