/* The rule for a member whose peer URLs in the member list are not those in its configuration. */
#include "core/health/histories.h"
#include "core/health/rules.h"

/* The listed URL may be another name for the same address, or `member update` may have made the setting obsolete. */
static bool is_reached(const struct cluster_view *view, const struct member_view *member)
{
    bool reached = false;
    view_each(peer, view)
    {
        const Kedgepb__Link *link = peer->presence == PRESENCE_RESPONDING ? view_link(peer, member) : NULL;
        link = link != NULL ? link : view_link(member, peer);
        reached |= link != NULL && link->reached;
    }
    return reached;
}

static const char *advice(const struct cluster_view *view, const struct member_view *member)
{
    if (view->leader == 0) {
        return "if it was just restored, restore every member again, with its own --name and "
               "--initial-advertise-peer-urls and the same --initial-cluster; otherwise correct its configuration";
    }
    return view_printf(view, "run `%s`%s", histories_update_command(view->arena, member->vitals->history),
                       view->count > 1
                           ? ""
                           : "; if other members were restored in the same way, each is a separate cluster: "
                             "stop your clients, and run kedgectl status with all their endpoints");
}

void check_peer_urls(struct report *report)
{
    const struct cluster_view *view = report->view;
    if (report_has(report, FINDING_HISTORY_CONFLICT)) {
        return; /* its advice corrects the URLs */
    }
    view_each(member, view)
    {
        const Kedgepb__History *own = member->vitals->history;
        if (own != NULL && *own->unlisted_peer_urls != '\0' && !is_reached(view, member)) {
            report_finding(report, FINDING_PEER_URL_MISMATCH, view_only(view, member),
                           view_printf(view, "%s is %s at %s, but is configured with the peer URL %s.", member->name,
                                       view->count == 1 ? "a cluster of one" : "in the member list",
                                       view_escape(view, own->peer_urls), view_escape(view, own->unlisted_peer_urls)),
                           advice(view, member));
        }
    }
}
