/* Rules for the members' clocks, programs and versions. */
#include "core/health/rules.h"

#include <inttypes.h>
#include <string.h>

#define CLOCK_SKEW_MS 2000

static void check_clocks(struct report *report)
{
    const struct cluster_view *view = report->view;
    view_each(member, view)
    {
        int64_t skew_ms = member->clock_ahead_ms < 0 ? -member->clock_ahead_ms : member->clock_ahead_ms;
        if (skew_ms >= CLOCK_SKEW_MS) {
            report_finding(report, FINDING_CLOCK_SKEW, view_only(view, member),
                           view_printf(view, "The clock of %s is %" PRId64 " s %s the other members' clocks.",
                                       member->name, skew_ms / 1000,
                                       member->clock_ahead_ms > 0 ? "ahead of" : "behind"),
                           "run timedatectl on that host to check that NTP synchronizes its clock");
        }
    }
}

static bool runs_kedge(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return *member->vitals->program != '\0';
}

static bool runs_etcd(const struct cluster_view *view, const struct member_view *member)
{
    return member->presence == PRESENCE_RESPONDING && !runs_kedge(view, member);
}

/* "" if the member does not report it. */
static const char *release_of(const struct member_view *member)
{
    const char *program = member->vitals->program;
    return *program == '\0' ? member->vitals->version : strcmp(program, "kedge") == 0 ? "" : program;
}

static struct member_set same_release(const struct cluster_view *view, const struct member_view *member, bool same)
{
    struct member_set members = view_select(view, NULL);
    view_each(other, view)
    {
        if (*release_of(other) != '\0' && (strcmp(release_of(other), release_of(member)) == 0) == same) {
            member_set_add(&members, other);
        }
    }
    return members;
}

static void check_releases(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_view *usual = NULL;
    size_t most = 0;
    view_each(member, view)
    {
        size_t count = same_release(view, member, true).count;
        usual = count > most ? member : usual;
        most = count > most ? count : most;
    }
    const struct member_set others = usual == NULL ? view_select(view, NULL) : same_release(view, usual, false);
    if (others.count > 0) {
        const struct member_view *other = others.members[0];
        report_finding(report, FINDING_UPGRADE, others,
                       view_printf(view, "An upgrade is in progress: %s runs %s, but %s runs %s.", other->name,
                                   view_escape(view, release_of(other)), usual->name,
                                   view_escape(view, release_of(usual))),
                       "finish the upgrade");
    }
}

static void check_programs(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set kedge = view_select(view, runs_kedge), etcd = view_select(view, runs_etcd);
    if (kedge.count == 0 || etcd.count == 0) {
        check_releases(report);
        return;
    }
    report_finding(report, FINDING_MIGRATION, etcd,
                   view_printf(view, "A migration is in progress: %s %s etcd, and %s %s kedge.", view_names(view, etcd),
                               etcd.count == 1 ? "runs" : "run", view_names(view, kedge),
                               kedge.count == 1 ? "runs" : "run"),
                   "migrate the remaining members, one at a time; see docs/guides/migrating-from-etcd.md");
}

static void check_held_version(struct report *report)
{
    const struct cluster_view *view = report->view;
    view_each(member, view)
    {
        if (*member->vitals->held_version != '\0') {
            const char *held =
                view_printf(view, "cluster version is held at %s until you run \"kedgectl migrate finish\"",
                            view_escape(view, member->vitals->held_version));
            report_remark(report, view_printf(view, "the %s", held), view_printf(view, "The %s.", held));
            return;
        }
    }
}

void check_hosts(struct report *report)
{
    check_clocks(report);
    check_programs(report);
    check_held_version(report);
}
