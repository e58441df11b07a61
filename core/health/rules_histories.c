/* The rules for members that have different histories, or different voters within one. */
#include "base/text/shell.h"
#include "core/health/histories.h"
#include "core/health/rules.h"

static struct histories collect(const struct cluster_view *view)
{
    const Kedgepb__Vitals **all = arena_alloc(view->arena, (view->count + 1) * sizeof(const Kedgepb__Vitals *));
    for (size_t i = 0; i < view->count; i++) {
        all[i] = view->members[i].vitals;
    }
    return histories_reported(view->arena, all, view->count);
}

static bool is_any(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    (void)member;
    return true;
}

static void check_waiting_restore(struct report *report)
{
    const struct cluster_view *view = report->view;
    view_each(member, view)
    {
        const Kedgepb__History *own = member->vitals->history;
        if (view->leader == 0 && own != NULL && own->standing != NULL && own->standing->pending && own->voters > 1) {
            mark_explained(view_select(view, is_any));
            report_finding(report, FINDING_RESTORE_WAITING, view_only(view, member),
                           histories_waiting(view->arena, own), histories_waiting_advice(view->arena, own));
            return;
        }
    }
}

static bool was_restored(const struct cluster_view *view, const struct member_view *member)
{
    view_each(peer, view)
    {
        const Kedgepb__Link *link = view_link(peer, member);
        if (link != NULL && link->restored) {
            return view->leader != 0 && !member->explained;
        }
    }
    return false;
}

static void check_overtaken_restore(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set members = view_select(view, was_restored);
    if (members.count > 0) {
        mark_explained(members);
        report_finding(
            report, FINDING_RESTORE_OVERTAKEN, members,
            view_printf(view, "The restore on %s will not take effect, because the cluster has moved on.",
                        view_names(view, members)),
            view_printf(view,
                        "to keep the cluster's data, run `kedgectl member replace %s`, and start that member; to keep "
                        "the restored data, stop all members, and run the command in its log",
                        shell_quote(view->arena, members.members[0]->name)));
    }
}

/* Members respond at different moments, so only lists that held at a common index prove a difference. */
static bool voters_differ(const Kedgepb__Vitals *a, const Kedgepb__Vitals *b)
{
    const bool one_history =
        a->history != NULL && b->history != NULL && a->history->id != 0 && a->history->id == b->history->id;
    if (!one_history || a->n_voters == 0 || b->n_voters == 0 || a->voters_since > b->applied ||
        b->voters_since > a->applied) {
        return false;
    }
    return a->n_voters != b->n_voters || memcmp(a->voters, b->voters, a->n_voters * sizeof a->voters[0]) != 0;
}

static void check_voters(struct report *report)
{
    const struct cluster_view *view = report->view;
    view_each(member, view)
    {
        struct member_set members = view_select(view, NULL);
        view_each(other, view)
        {
            if (voters_differ(member->vitals, other->vitals)) {
                member_set_add(&members, other);
            }
        }
        if (members.count > 0) {
            const char *text =
                view_printf(view, "%s disagrees with %s about which members vote, so two leaders could accept writes.",
                            member->name, view_names(view, members));
            member_set_add(&members, member);
            report_finding(report, FINDING_VOTERS_DIFFER, members, text,
                           "compare `kedgectl member list` at each member; stop the one with the wrong list, and run "
                           "`kedgectl member replace` for it");
            return;
        }
    }
}

/* A restore gives every host a new member ID, and keeps its name. */
static struct member_view *member_named(const struct cluster_view *view, const char *name)
{
    view_each(member, view)
    {
        if (member->presence != PRESENCE_RESPONDING && strcmp(member->name, name) == 0) {
            return member;
        }
    }
    return NULL;
}

void check_histories(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct histories histories = collect(view);
    if (histories.count < 2) {
        check_waiting_restore(report);
        check_holders(report);
        check_overtaken_restore(report);
        check_voters(report);
        return;
    }
    struct member_set members = view_select(view, NULL);
    for (const struct history_side *side = histories.sides; side < histories.sides + histories.count; side++) {
        for (size_t i = 0; i < side->count; i++) {
            struct member_view *member = view_member(view, side->members[i]->member_id);
            member = member != NULL ? member : member_named(view, side->members[i]->name);
            if (member != NULL) {
                member_set_add(&members, member);
            }
        }
    }
    mark_explained(members);
    report_finding(report, FINDING_HISTORY_CONFLICT, members, histories_describe(view->arena, histories),
                   histories_advice(view->arena, histories));
    check_holders(report);
}
