/* Rules for slow writes, slow disks, lagging members and frequent elections. */
#include "core/health/rules.h"

#include "base/text/human.h"
#include "core/quorum.h"

#include <inttypes.h>

#define SLOW_WRITE_MS 300         /* on average */
#define SLOW_WRITE_ON_DISK_MS 100 /* if a quorum needs a slow disk */
#define FLOOD_WRITES_PER_S 1000
#define ELECTED_MS 15000 /* after this time, an election no longer affects the ten-second average */
#define FAR_BEHIND 5000  /* entries; etcd refuses writes at that point */
#define BEHIND_ENTRIES 1000
#define BEHIND_S 3         /* of the leader's writes, because members report at different moments */
#define CATCH_UP_MS 300000 /* after its start, a member may lag for this long */
#define MANY_ELECTIONS 4   /* in ten minutes */

#define CHECK_DISK "check this disk with iostat -x, and look for other processes that write to it"

/* For example: "disk of b takes 410 ms to sync (normally 2 ms)" */
static const char *describe_disk(const struct cluster_view *view, const struct member_view *member)
{
    const Kedgepb__Pace *syncs = member->vitals->syncs;
    return view_printf(view, "disk of %s takes %.0f ms to sync%s", member->name,
                       syncs->ms > (double)syncs->waiting_ms ? syncs->ms : (double)syncs->waiting_ms,
                       syncs->normal_ms <= 0
                           ? ""
                           : view_printf(view, " (normally %s ms)", human_number(view->arena, syncs->normal_ms)));
}

static double slowest_write_ms(const struct cluster_view *view)
{
    double worst = 0;
    view_each(member, view)
    {
        const Kedgepb__Pace *writes = member->vitals->writes;
        if (writes != NULL && member->vitals->leader != 0) {
            double waiting_ms = writes->waiting_ms >= STALLED_MS ? (double)writes->waiting_ms : 0;
            worst = writes->ms > worst ? writes->ms : worst;
            worst = waiting_ms > worst ? waiting_ms : worst;
        }
    }
    return worst;
}

static bool leader_just_changed(const struct cluster_view *view)
{
    view_each(member, view)
    {
        const Kedgepb__Vitals *vitals = member->vitals;
        if ((member->id == view->leader && member->presence != PRESENCE_RESPONDING) ||
            (vitals->leader != 0 && vitals->writes != NULL && vitals->leader_ms < ELECTED_MS)) {
            return true;
        }
    }
    return false;
}

static void check_writes(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set disks = view_select(view, voter_has_slow_disk), nobody = view_select(view, NULL);
    const Kedgepb__Flood *flood = view_busiest(view);
    bool quorum_is_slow = !quorum_can_spare(disks.count, view->voters);
    bool flooded = flood != NULL && flood->writes_per_s >= FLOOD_WRITES_PER_S;
    double ms = slowest_write_ms(view);
    if (view->leader == 0 || ms < (quorum_is_slow ? SLOW_WRITE_ON_DISK_MS : SLOW_WRITE_MS)) {
        return;
    }
    if (report_has(report, FINDING_NOSPACE_ALARM) && view_select(view, member_has_full_disk).count > 0) {
        return; /* the writes wait for space */
    }
    /* One slow disk of three delays no write, but a second one may not show in its average yet. */
    if (disks.count > 0 && (quorum_is_slow || !flooded)) {
        const char *causes = "";
        for (size_t i = 0; i < disks.count; i++) {
            causes = view_printf(view, "%s%sthe %s", causes, i == 0 ? "" : "; ", describe_disk(view, disks.members[i]));
        }
        report->slow_disks_reported = true;
        report_finding(report, FINDING_SLOW_WRITES, disks, view_printf(view, "Writes take %.0f ms: %s.", ms, causes),
                       CHECK_DISK);
    } else if (flooded) {
        report_finding(report, FINDING_SLOW_WRITES, nobody,
                       view_printf(view, "Writes take %.0f ms: %.0f writes per second go to %s.", ms,
                                   flood->writes_per_s, view_prefix(view, flood, "one key prefix")),
                       "kedgectl top shows which clients are writing; kedgectl quota set blocks new keys");
    } else if (!leader_just_changed(view) && !report_has(report, FINDING_NETWORK_PARTITION) &&
               !report_has(report, FINDING_DISK_FULL)) {
        report_finding(report, FINDING_SLOW_WRITES, nobody,
                       view_printf(view, "Writes take %.0f ms, but no disk is slow: check the network.", ms),
                       "check etcd_network_peer_round_trip_time_seconds on /metrics");
    }
}

static void check_disks(struct report *report)
{
    const struct cluster_view *view = report->view;
    bool writes_are_fast = view->leader != 0 && !report_has(report, FINDING_SLOW_WRITES);
    view_each(member, view)
    {
        if (!member_has_slow_disk(view, member) || member->vitals->disk_full) {
            continue;
        }
        member->explained = true;
        if (member->learner || !report->slow_disks_reported) {
            report_finding(report, FINDING_SLOW_DISK, view_only(view, member),
                           view_printf(view, "%s %s.", writes_are_fast ? "Writes are still fast, but the" : "The",
                                       describe_disk(view, member)),
                           CHECK_DISK);
        }
    }
}

static bool lags(const struct cluster_view *view, const struct member_view *member)
{
    uint64_t applied = member->vitals->applied;
    return !member->explained && applied != 0 && view->newest_applied - applied > FAR_BEHIND;
}

static bool is_catching_up(const struct cluster_view *view, const struct member_view *member)
{
    return lags(view, member) && member->vitals->uptime_ms > 0 && member->vitals->uptime_ms < CATCH_UP_MS;
}

/* A member serves clients only once it has applied its own first entry, however little it lags. A finding about the
 * member, such as a slow disk, does not tell the operator that it serves no clients. */
static bool is_starting(const struct cluster_view *view, const struct member_view *member)
{
    return member->vitals->starting && member->vitals->applied != 0 && view->leader != 0 &&
           !is_catching_up(view, member);
}

/* With few writes, a member that returns from a partition delays its clients long before it is FAR_BEHIND. */
static void remark_on_small_lag(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_view *leader = view_member(view, view->leader);
    view_each(member, view)
    {
        const uint64_t lag = view->newest_applied - member->vitals->applied;
        if (leader != NULL && !member->explained && member->vitals->applied != 0 && lag <= FAR_BEHIND &&
            (double)lag > BEHIND_ENTRIES + BEHIND_S * leader->vitals->applied_per_s) {
            const char *clause = view_printf(view, "%s is %" PRIu64 " entries behind", member->name, lag);
            report_remark(report, clause, view_printf(view, "%s.", clause));
        }
    }
}

static void check_lag(struct report *report)
{
    const struct cluster_view *view = report->view;
    struct member_set members = view_select(view, is_starting);
    if (members.count > 0) {
        report_transition(report, view_printf(view, "%s %s running, but not serving clients yet.",
                                              view_names(view, members), is_or_are(members)));
    }
    members = view_select(view, is_catching_up);
    if (members.count > 0) {
        mark_explained(members);
        report_transition(report, view_printf(view, "%s %s catching up after a start.", view_names(view, members),
                                              is_or_are(members)));
    }
    members = view_select(view, lags);
    if (members.count > 0 && view->leader != 0) {
        report_finding(report, FINDING_MEMBER_BEHIND, members,
                       view_printf(view, "%s %s thousands of entries behind the other members.",
                                   view_names(view, members), is_or_are(members)),
                       "kedgectl endpoint status --cluster -w table");
    }
}

/* Learners get no vote requests, so they cannot tell a transfer from an election. */
static void check_elections(struct report *report)
{
    const struct cluster_view *view = report->view;
    uint32_t most = 0;
    view_each(member, view)
    {
        const Kedgepb__Vitals *vitals = member->vitals;
        if (!member->learner && vitals->leader_changes > vitals->leader_transfers) {
            uint32_t elections = vitals->leader_changes - vitals->leader_transfers;
            most = elections > most ? elections : most;
        }
    }
    if (most >= MANY_ELECTIONS && !report_has(report, FINDING_NO_LEADER)) {
        report_finding(report, FINDING_LEADER_UNSTABLE, view_select(view, NULL),
                       view_printf(view, "The leader changed %" PRIu32 " times in ten minutes.", most),
                       "the events show when; run grep -E 'late|slow|lost' on the members' logs");
    }
}

void check_performance(struct report *report)
{
    check_writes(report);
    check_disks(report);
    check_lag(report);
    remark_on_small_lag(report);
    check_elections(report);
}
