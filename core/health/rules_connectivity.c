/* Rules for the leader, for members that do not respond, and for the connections between members. */
#include "core/health/rules.h"
#include "core/quorum.h"

#define CONNECTING_MS 5000 /* after its start, a member needs a moment to connect to its peers */
#define ELECTION_MS 3000   /* an election or a leadership transfer normally ends within this time */

#define CHECK_NETWORK "check the network between their peer URLs: kedgectl member list"

struct link_problem {
    Kedgepb__Link__Cause cause; /* UNKNOWN stands for every cause other than a refusal */
    enum finding_kind kind;
    const char *reason, *next;
};

static const struct link_problem link_problems[] = {
    {KEDGEPB__LINK__CAUSE__CERTIFICATE, FINDING_PEER_CERTIFICATE, "a peer certificate is refused",
     "check the dates and names of their peer certificates, and that --peer-trusted-ca-file has the CA of each"},
    {KEDGEPB__LINK__CAUSE__PROTOCOL, FINDING_PEER_PROTOCOL, "only one side uses TLS",
     "make the scheme of --listen-peer-urls match the peer URL in kedgectl member list"},
    {KEDGEPB__LINK__CAUSE__CLUSTER_ID, FINDING_PEER_CLUSTER_ID, "their cluster IDs differ",
     "replace the member that runs on another cluster's data, and move its data directory aside before it starts "
     "again"},
    {KEDGEPB__LINK__CAUSE__VERSION, FINDING_PEER_VERSION, "their versions are incompatible",
     "run a version that is compatible with the cluster version on every member"},
    {KEDGEPB__LINK__CAUSE__REMOVED, FINDING_PEER_REMOVED, "one of them was removed from the cluster",
     "stop the removed member; to bring it back, add it again with an empty data directory"},
    {KEDGEPB__LINK__CAUSE__UNKNOWN, FINDING_NETWORK_PARTITION, NULL, CHECK_NETWORK},
};

/* --- members that do not respond ---------------------------------------------------------------------------------- */

static bool is_down(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->presence == PRESENCE_DOWN && !member->never_started && !member->explained;
}

static bool is_not_started(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->presence == PRESENCE_DOWN && member->never_started && !member->explained;
}

/* Until a new member has the leader's data, it knows no other peer and serves no clients. It refuses the leader's
 * stream, so that link alternates between reached and refused. */
static bool is_joining(const struct cluster_view *view, const struct member_view *member)
{
    const struct member_view *leader = view_member(view, view->leader);
    const Kedgepb__Link *link = leader != NULL ? view_link(leader, member) : NULL;
    return link != NULL && (link->reached || link->cause == KEDGEPB__LINK__CAUSE__UNKNOWN_SENDER) &&
           (member->never_started || (member->learner && member->vitals->applied == 0));
}

/* A member of another history can refuse the stream in the same way. */
static bool is_really_joining(const struct cluster_view *view, const struct member_view *member)
{
    return is_joining(view, member) && !member->has_other_history;
}

static bool is_unreachable(const struct cluster_view *view, const struct member_view *member)
{
    return member->presence == PRESENCE_RUNNING && member->client_error == NULL && !member->has_other_history &&
           !(member->never_started && is_joining(view, member));
}

static bool refuses_caller(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->presence == PRESENCE_RUNNING && member->client_error != NULL;
}

static bool responds(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->presence == PRESENCE_RESPONDING;
}

static bool is_restarting(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->presence == PRESENCE_RESTARTING && !member->explained;
}

/* Advice for absent members that may be running, because their port is not simply closed. NULL if there is none. */
static const char *network_advice(const struct cluster_view *view, struct member_set absent)
{
    for (size_t i = 0; i < absent.count; i++) {
        const char *name = absent.members[i]->name;
        view_each(peer, view)
        {
            const Kedgepb__Link *link = view_link(peer, absent.members[i]);
            if (link != NULL && link->cause == KEDGEPB__LINK__CAUSE__NAME_LOOKUP) {
                return view_printf(view, "the host name of %s does not resolve: check DNS, and that its host exists",
                                   name);
            }
            if (link != NULL && link->cause == KEDGEPB__LINK__CAUSE__NO_RESPONSE) {
                return view_printf(view, "connections to %s time out: check its host, its process and the network",
                                   name);
            }
            if (link != NULL && *link->error != '\0' &&
                (link->cause == KEDGEPB__LINK__CAUSE__UNKNOWN || link->cause == KEDGEPB__LINK__CAUSE__UNKNOWN_SENDER)) {
                return view_printf(view, "connections to %s fail (%s): check its log, and what listens on its peer URL",
                                   name, view_escape(view, link->error));
            }
        }
    }
    return NULL;
}

static const char *absence(const struct cluster_view *view, struct member_set members, const char *state)
{
    const bool is_available = view->leader != 0 && !view_needs_full_voter(view);
    return view_printf(view, "%s%s %s %s.", is_available ? "The cluster is available, but " : "",
                       view_names(view, members), is_or_are(members), state);
}

static void check_absent_members(struct report *report)
{
    const struct cluster_view *view = report->view;
    struct member_set members = view_select(view, is_down);
    if (members.count > 0) {
        const char *advice = network_advice(view, members);
        const char *text = absence(view, members, "not answering");
        if (view->leader != 0 && view->voters == 1) { /* as after a recovery */
            text = view_printf(view, "%s The cluster has only one voter.", text);
        }
        report_finding(report, FINDING_MEMBER_DOWN, members, text,
                       advice != NULL ? advice : "check the member's log, and start it");
    }
    members = view_select(view, is_not_started);
    if (members.count > 0) {
        report_finding(report, FINDING_MEMBER_NOT_STARTED, members, absence(view, members, "not started yet"),
                       "start the new member, or remove it with kedgectl member remove");
    }
    members = view_select(view, is_unreachable);
    if (members.count > 0) {
        report_finding(report, FINDING_MEMBER_UNREACHABLE, members,
                       absence(view, members, "not reachable from here, although connected to other members"),
                       "check the member's URLs in kedgectl member list, the network from here, and whether the "
                       "process is stalled");
    }
    members = view_select(view, refuses_caller);
    if (members.count > 0) {
        Kedgepb__Finding *finding = report_finding(
            report, FINDING_CLIENT_REFUSED, members,
            view_printf(view, "%s %s running, but this client cannot connect: %s.", view_names(view, members),
                        is_or_are(members), view_escape(view, members.members[0]->client_error)),
            "check the dates and names of the member's --cert-file, and this client's --cacert and --cert");
        finding->severity = view->leader == 0 ? KEDGEPB__SEVERITY__CRITICAL : finding->severity;
    }
    members = view_select(view, is_restarting);
    if (members.count > 0) {
        report_transition(report,
                          view_printf(view, "%s %s stopped cleanly and %s not back yet.", view_names(view, members),
                                      members.count == 1 ? "was" : "were", is_or_are(members)));
    }
}

/* --- broken connections ------------------------------------------------------------------------------------------- */

/* The broken connections that are not reported yet: a symmetric matrix, with NULL for the other pairs. */
struct broken_links {
    const struct cluster_view *view;
    const Kedgepb__Link **pairs;
    struct member_set connecting; /* just started, and not connected to every peer yet */
};

/* One member's broken connections that have the same cause. */
struct outage {
    const struct link_problem *problem;
    struct member_view *member;
    struct member_set peers;
    const char *error;
    const struct member_view *witness; /* the peer that reported the error; NULL = the member itself */
};

static const Kedgepb__Link **pair(const struct broken_links *broken, const struct member_view *a,
                                  const struct member_view *b)
{
    const struct cluster_view *view = broken->view;
    return &broken->pairs[(size_t)(a - view->members) * view->count + (size_t)(b - view->members)];
}

static bool just_started(const struct member_view *member)
{
    return member->vitals->uptime_ms > 0 && member->vitals->uptime_ms < CONNECTING_MS;
}

static struct broken_links find_broken_links(const struct cluster_view *view)
{
    size_t bytes = (view->count * view->count + 1) * sizeof(const Kedgepb__Link *);
    struct broken_links broken = {view, arena_zalloc(view->arena, bytes), view_select(view, NULL)};
    view_each(from, view)
    {
        view_each(to, view)
        {
            const Kedgepb__Link *link = view_link(from, to);
            if (link == NULL || link->reached || link_is_refused(*pair(&broken, from, to))) {
                continue;
            }
            bool runs = to->presence == PRESENCE_RESPONDING || to->presence == PRESENCE_RUNNING;
            if (!link_is_refused(link) && (is_joining(view, from) || is_joining(view, to))) {
                continue;
            }
            if (link_is_refused(link) || (runs && !just_started(from) && !just_started(to))) {
                *pair(&broken, from, to) = *pair(&broken, to, from) = link;
            } else if (runs) {
                member_set_add(&broken.connecting, just_started(from) ? from : to);
            }
        }
    }
    return broken;
}

/* An error names the address that was dialed, so the member's own error is preferred to one that a peer has about it. */
static void take_error(struct outage *outage, const struct member_view *peer, const Kedgepb__Link *link)
{
    const Kedgepb__Link *own = view_link(outage->member, peer);
    const bool has_own = own != NULL && !own->reached && *own->error != '\0' &&
                         (own->cause == link->cause || (!link_is_refused(own) && !link_is_refused(link)));
    if (has_own && (*outage->error == '\0' || outage->witness != NULL)) {
        outage->error = own->error;
        outage->witness = NULL;
    } else if (*outage->error == '\0') {
        outage->error = link->error;
        outage->witness = peer;
    }
}

static struct outage outage_of(const struct broken_links *broken, const struct link_problem *problem,
                               struct member_view *member)
{
    struct outage outage = {problem, member, view_select(broken->view, NULL), "", NULL};
    view_each(peer, broken->view)
    {
        const Kedgepb__Link *link = *pair(broken, member, peer);
        if (link != NULL && (link_is_refused(link) ? link->cause : KEDGEPB__LINK__CAUSE__UNKNOWN) == problem->cause) {
            member_set_add(&outage.peers, peer);
            take_error(&outage, peer, link);
        }
    }
    return outage;
}

/* Takes the outage of the member with the most broken connections, which is most likely at fault. */
static bool take_outage(struct broken_links *broken, struct outage *worst)
{
    *worst = (struct outage){0};
    for (size_t i = 0; i < sizeof link_problems / sizeof link_problems[0] && worst->peers.count == 0; i++) {
        view_each(member, broken->view)
        {
            const struct outage outage = outage_of(broken, &link_problems[i], member);
            *worst = outage.peers.count > worst->peers.count ? outage : *worst;
        }
    }
    for (size_t i = 0; i < worst->peers.count; i++) {
        *pair(broken, worst->member, worst->peers.members[i]) = NULL;
        *pair(broken, worst->peers.members[i], worst->member) = NULL;
    }
    return worst->peers.count > 0;
}

static const char *describe_outage(const struct cluster_view *view, const struct outage *outage)
{
    const char *peers = view_names(view, outage->peers), *reason = outage->problem->reason;
    const char *witness = outage->witness == NULL ? "" : view_printf(view, "%s reports: ", outage->witness->name);
    const char *error =
        *outage->error == '\0' ? "" : view_printf(view, " (%s%s)", witness, view_escape(view, outage->error));
    return reason == NULL
               ? view_printf(view, "%s cannot reach %s%s.", outage->member->name, peers, error)
               : view_printf(view, "%s cannot connect to %s because %s%s.", outage->member->name, peers, reason, error);
}

/* With a single broken connection, either end may be at fault. */
static struct member_set suspects(const struct cluster_view *view, const struct outage *outage)
{
    struct member_set members = view_only(view, outage->member);
    if (outage->peers.count == 1) {
        member_set_add(&members, outage->peers.members[0]);
    }
    return members;
}

static bool has_invalid_certificate(struct member_set members)
{
    for (size_t i = 0; i < members.count; i++) {
        if (members.members[i]->has_invalid_peer_certificate) {
            return true;
        }
    }
    return false;
}

static bool lacks_leader(const struct cluster_view *view, const struct member_view *member)
{
    return view->leader != 0 && member->vitals->leader == 0 && member->vitals->leader_ms >= STALLED_MS &&
           !member->explained && !just_started(member);
}

static void check_links(struct report *report, struct broken_links *broken)
{
    const struct cluster_view *view = report->view;
    struct outage outage;
    while (take_outage(broken, &outage)) {
        const struct member_set members = suspects(view, &outage);
        const enum finding_kind kind = outage.problem->kind;
        mark_explained(members);
        if (!(kind == FINDING_PEER_CERTIFICATE && has_invalid_certificate(members)) &&
            !(kind == FINDING_PEER_CLUSTER_ID && report_has(report, FINDING_HISTORY_CONFLICT))) {
            report_finding(report, kind, members, describe_outage(view, &outage), outage.problem->next);
        }
    }
    if (broken->connecting.count > 0) {
        report_transition(report, view_printf(view, "%s %s starting.", view_names(view, broken->connecting),
                                              is_or_are(broken->connecting)));
    }
    struct member_set members = view_select(view, is_really_joining);
    if (members.count > 0) {
        report_transition(
            report, view_printf(view, "%s %s joining the cluster.", view_names(view, members), is_or_are(members)));
    }
    members = view_select(view, lacks_leader);
    if (members.count > 0) {
        mark_explained(members);
        report_finding(report, FINDING_MEMBER_WITHOUT_LEADER, members,
                       view_printf(view, "%s %s no leader, but the other members have one.", view_names(view, members),
                                   members.count == 1 ? "has" : "have"),
                       CHECK_NETWORK);
    }
}

/* --- no leader ---------------------------------------------------------------------------------------------------- */

/* The longest time counts, because a member that started later cannot know about the time before. 0 = unknown. */
static uint64_t leaderless_ms(const struct cluster_view *view)
{
    uint64_t ms = 0;
    view_each(member, view)
    {
        ms = member->vitals->leader == 0 && member->vitals->leader_ms > ms ? member->vitals->leader_ms : ms;
    }
    return ms;
}

static void report_no_leader(struct report *report, struct member_set members, const char *cause, const char *next)
{
    const struct cluster_view *view = report->view;
    int64_t seconds = (int64_t)(leaderless_ms(view) / 1000);
    const char *since = seconds == 0 ? "" : view_printf(view, " for %s", view_duration(view, seconds));
    mark_explained(members);
    report_finding(report, FINDING_NO_LEADER, members, view_printf(view, "No leader%s: %s", since, cause), next);
}

/* Several broken connections together prevent a quorum, so they form one finding. */
static void report_outages_without_leader(struct report *report, struct broken_links *broken, struct outage outage)
{
    const struct cluster_view *view = report->view;
    struct member_set members = view_select(view, NULL);
    const char *causes = "", *next = outage.problem->next;
    do {
        const struct member_set more = suspects(view, &outage);
        for (size_t i = 0; i < more.count; i++) {
            member_set_add(&members, more.members[i]);
        }
        causes = view_printf(view, "%s%s%s", causes, *causes == '\0' ? "" : " ", describe_outage(view, &outage));
    } while (take_outage(broken, &outage));
    report_no_leader(report, members, causes, next);
}

/* A member that has used up its WAL's reserve waits for space, which looks like a slow sync. */
static bool voter_waits_for_space(const struct cluster_view *view, const struct member_view *member)
{
    return voter_has_slow_disk(view, member) && member_has_full_disk(view, member);
}

static void report_disks_without_leader(struct report *report, struct member_set slow)
{
    const struct cluster_view *view = report->view;
    const struct member_set full = view_select(view, voter_waits_for_space);
    if (full.count > 0) {
        report_no_leader(report, full, view_printf(view, "the disk is full on %s.", view_names(view, full)),
                         "free up disk space; the members then elect a leader");
        return;
    }
    report->slow_disks_reported = true;
    report_no_leader(report, slow, view_printf(view, "the disk is stalled on %s.", view_names(view, slow)),
                     "check these disks: dmesg, iostat -x");
}

static void explain_no_leader(struct report *report, struct broken_links *broken)
{
    const struct cluster_view *view = report->view;
    const struct member_set absent = view_select(view, voter_is_absent), slow = view_select(view, voter_has_slow_disk);
    struct outage outage;
    if (!quorum_can_spare(absent.count, view->voters)) {
        const char *advice = network_advice(view, absent);
        report_no_leader(report, absent,
                         view_printf(view, "%s %s not answering, and a quorum needs %zu of %zu members.",
                                     view_names(view, absent), is_or_are(absent), view->quorum, view->voters),
                         advice != NULL
                             ? advice
                             : "start the members that are down; if they are permanently lost, see \"No leader\" in "
                               "docs/guides/troubleshooting.md");
    } else if (view_select(view, responds).count == 0) {
        return; /* a quorum runs and refuses the caller, so whether it has a leader is unknown */
    } else if (take_outage(broken, &outage)) {
        report_outages_without_leader(report, broken, outage);
    } else if (!quorum_can_spare(absent.count + slow.count, view->voters)) {
        report_disks_without_leader(report, slow);
    } else if (leaderless_ms(view) > 0 && leaderless_ms(view) < ELECTION_MS) {
        report_transition(report, "No leader: an election is in progress.");
    } else {
        report_no_leader(report, view_select(view, NULL), "a quorum is running and an election is in progress.",
                         "if this persists, run grep -E 'election|campaign' on the members' logs");
    }
}

/* Members report a leader for an election timeout after its quorum is gone. Only their links prove the loss. */
static bool leader_lost_quorum(const struct cluster_view *view)
{
    const struct member_view *leader = view_member(view, view->leader);
    if (leader == NULL || quorum_can_spare(view_select(view, voter_is_absent).count, view->voters)) {
        return false;
    }
    bool proven = leader->vitals->n_links > 0;
    view_each(member, view)
    {
        proven |= voter_is_absent(view, leader) && view_link(member, leader) != NULL;
    }
    return proven;
}

void check_connectivity(struct report *report)
{
    struct cluster_view *view = report->view;
    struct broken_links broken = find_broken_links(view);
    view->leader = leader_lost_quorum(view) ? 0 : view->leader;
    if (view->leader == 0 && view->voters == 0) {
        report_finding(report, FINDING_NOT_JOINED, view_select(view, NULL),
                       "This member does not know any other member yet: it is waiting to join the cluster.",
                       "check that the other members can reach its peer URL: run kedgectl member list against them");
    } else if (view->leader == 0 && !report_has(report, FINDING_HISTORY_CONFLICT) &&
               !report_has(report, FINDING_RESTORE_WAITING)) {
        explain_no_leader(report, &broken);
    }
    check_absent_members(report);
    check_links(report, &broken);
}
