/* The rule for hosts that hold writes which the serving cluster lacks (core/health/holders.h). */
#include "base/text/shell.h"
#include "core/health/rules.h"
#include <inttypes.h>

#define ANCHOR "dismissed-member"

struct host {
    const Kedgepb__Holder *holder;
    struct member_view *member; /* NULL if the cluster does not list it */
    const char *name;           /* printable */
};

struct hosts {
    struct host *items;
    size_t count;
};

/* --- who holds writes --------------------------------------------------------------------------------------------- */

/* Members hear of a host at different times. A notice from its start says more than its description as it ran. */
static void add(const struct cluster_view *view, struct hosts *hosts, const Kedgepb__Holder *holder)
{
    struct member_view *member = view_member(view, holder->member);
    if (holder->member != 0 && (member == NULL || member->presence == PRESENCE_RESPONDING)) {
        return; /* it was replaced, or has joined */
    }
    if (member != NULL && member->explained) {
        return;
    }
    const char *name = *holder->name != '\0' ? view_escape(view, holder->name) : "an unnamed member";
    const struct host host = {holder, member, member != NULL && !member->never_started ? member->name : name};
    for (struct host *known = hosts->items; known < hosts->items + hosts->count; known++) {
        if (known->member == member && (member != NULL || strcmp(known->name, host.name) == 0)) {
            const bool says_more =
                holder->last_index > known->holder->last_index ||
                (holder->last_index != 0 && holder->last_index == known->holder->last_index && holder->replaceable);
            *known = says_more ? host : *known;
            return;
        }
    }
    hosts->items[hosts->count++] = host;
}

/* 0.3.0 reports a restored member's writes only in its link. */
static const Kedgepb__Holder *holder_of_link(const struct cluster_view *view, const Kedgepb__Link *link)
{
    Kedgepb__Holder *holder = arena_alloc(view->arena, sizeof *holder);
    kedgepb__holder__init(holder);
    holder->member = holder->history = link->to;
    holder->lists_cluster = holder->replaceable = true;
    return holder;
}

static struct hosts collect(const struct cluster_view *view)
{
    size_t capacity = view->count + 1;
    view_each(peer, view)
    {
        capacity += peer->vitals->n_holders;
    }
    struct hosts hosts = {.items = arena_alloc(view->arena, capacity * sizeof *hosts.items)};
    view_each(peer, view)
    {
        for (size_t i = 0; i < peer->vitals->n_holders; i++) {
            add(view, &hosts, peer->vitals->holders[i]);
        }
    }
    view_each(peer, view)
    {
        for (size_t i = 0; i < peer->vitals->n_links; i++) {
            if (peer->vitals->links[i]->restored_writes && peer->vitals->links[i]->to != 0) {
                add(view, &hosts, holder_of_link(view, peer->vitals->links[i]));
            }
        }
    }
    return hosts;
}

/* Takes the hosts that have the same history as the first one, and sorts them by name. */
static struct hosts take_side(const struct cluster_view *view, struct hosts *rest)
{
    const Kedgepb__Holder *first = rest->items[0].holder;
    struct hosts side = {.items = arena_alloc(view->arena, rest->count * sizeof *side.items)};
    size_t kept = 0;
    for (size_t i = 0; i < rest->count; i++) {
        const struct host host = rest->items[i];
        if (host.holder->history != first->history || host.holder->runs_etcd != first->runs_etcd) {
            rest->items[kept++] = host;
            continue;
        }
        size_t at = side.count++;
        for (; at > 0 && strcmp(side.items[at - 1].name, host.name) > 0; at--) {
            side.items[at] = side.items[at - 1];
        }
        side.items[at] = host;
    }
    rest->count = kept;
    return side;
}

static const char *names(const struct cluster_view *view, struct hosts hosts)
{
    const char *list = hosts.items[0].name;
    for (size_t i = 1; i < hosts.count; i++) {
        list = view_printf(view, "%s%s%s", list, i + 1 == hosts.count ? " and " : ", ", hosts.items[i].name);
    }
    return list;
}

/* --- keeping the writes ------------------------------------------------------------------------------------------- */

/* Quotes the text for a shell. It comes from another host, and the operator pastes it into a command. */
static const char *word(const struct cluster_view *view, const char *text)
{
    return shell_quote(view->arena, view_escape(view, text));
}

/* As in a Raft election, the later log has every acknowledged write. A host that was running told only its revision. */
static bool is_ahead(const Kedgepb__Holder *a, const Kedgepb__Holder *b)
{
    if (a->last_index == 0 || b->last_index == 0) {
        return a->revision > b->revision;
    }
    return a->last_term != b->last_term ? a->last_term > b->last_term : a->last_index > b->last_index;
}

/* The others elect a leader unless they ask this host first, and they ask only their members and those in their flags. */
static const char *how_to_start_others(const struct cluster_view *view, const struct host *first)
{
    if (!first->holder->lists_cluster) {
        return "add the others to it with empty data directories";
    }
    if (first->member == NULL) {
        return view_printf(view, "then start the others with %s in --initial-cluster", first->name);
    }
    return "then start the others";
}

static const char *how_to_keep(const struct cluster_view *view, struct hosts side)
{
    const struct host *best = side.items;
    for (const struct host *host = side.items; host < side.items + side.count; host++) {
        best = is_ahead(host->holder, best->holder) ? host : best;
    }
    const Kedgepb__Holder *holder = best->holder;
    const char *config =
        *holder->config_file == '\0' ? "" : view_printf(view, " --config-file=%s", word(view, holder->config_file));
    return view_printf(view, "stop all members, run `kedgeutl recover --force%s` on the host of %s, start %s, and %s",
                       config, best->name, best->name, how_to_start_others(view, best));
}

/* --- dropping them ------------------------------------------------------------------------------------------------ */

/* `member replace` gives a learner a new ID only if a restore expects it, and the cluster has no other learner. */
static bool can_replace(const struct cluster_view *view, const struct member_view *member)
{
    size_t learners = 0;
    view_each(other, view)
    {
        learners += other->learner;
    }
    return member != NULL && !member->never_started && learners == (member->learner ? 1 : 0);
}

/* `member replace` refuses while another voter is down, or while there is a learner. */
static const char *force_flag(const struct cluster_view *view, struct hosts side, const struct host *host)
{
    view_each(other, view)
    {
        bool is_replaced = false;
        for (const struct host *earlier = side.items; earlier <= host; earlier++) {
            is_replaced |= earlier->member == other;
        }
        if (!host->member->learner && !is_replaced && (other->learner || other->presence != PRESENCE_RESPONDING)) {
            return " --force";
        }
    }
    return "";
}

/* The new directory is a data directory, so that kedgeutl can still read it. */
static const char *move_aside(const struct cluster_view *view, const struct host *host)
{
    const Kedgepb__Holder *holder = host->holder;
    if (*holder->data_dir != '/') {
        return view_printf(view, "move the data directory of %s aside", host->name);
    }
    const char *data = word(view, holder->data_dir);
    const char *aside = view_printf(view, "%s/dropped-%" PRIx64, data, holder->history);
    const char *wal = "";
    if (*holder->wal_dir != '\0') {
        wal = view_printf(view, " && mkdir -p %s/member/wal && mv %s/* %s/member/wal", aside,
                          word(view, holder->wal_dir), aside);
    }
    return view_printf(view, "run `mkdir %s && mv %s/member %s%s` on the host of %s", aside, data, aside, wal,
                       host->name);
}

static const char *how_to_drop(const struct cluster_view *view, struct hosts side)
{
    struct hosts moved = {.items = arena_alloc(view->arena, side.count * sizeof *moved.items)};
    struct hosts listed = {.items = arena_alloc(view->arena, side.count * sizeof *listed.items)};
    const char *moves = "", *replacements = "";
    for (const struct host *host = side.items; host < side.items + side.count; host++) {
        const bool must_move = !host->holder->replaceable || !can_replace(view, host->member);
        if (must_move) {
            moves = view_printf(view, "%s, %s", moves, move_aside(view, host));
            moved.items[moved.count++] = *host;
        }
        /* An emptied host can take a learner's place, but not that of a voter that has run. */
        if (!must_move || (host->member != NULL && !host->member->learner && !host->member->never_started)) {
            replacements =
                view_printf(view, "%s%skedgectl member replace %s%s", replacements, *replacements == '\0' ? "" : " && ",
                            shell_quote(view->arena, host->name), force_flag(view, side, host));
        }
        if (host->member != NULL) {
            listed.items[listed.count++] = *host;
        }
    }
    const char *text = moved.count == 0 ? "" : view_printf(view, "stop %s%s, ", names(view, moved), moves);
    if (*replacements != '\0') {
        text = view_printf(view, "%srun `%s`, ", text, replacements);
    }
    if (listed.count == 0) {
        return view_printf(view, "%sand disable %s", text, side.count == 1 ? "its service" : "their services");
    }
    /* An empty member whose flags name no peer would bootstrap a cluster of its own. */
    const char *condition = moved.count > 0 ? " with every member in --initial-cluster" : " if not running";
    return view_printf(view, "%sand start %s%s", text, names(view, listed), condition);
}

/* --- the findings ------------------------------------------------------------------------------------------------- */

static const char *describe(const struct cluster_view *view, struct hosts side)
{
    const char *removed = "";
    for (const struct host *host = side.items; host < side.items + side.count; host++) {
        if (host->member == NULL) {
            removed = view_printf(view, "%s %s is no longer a member.", removed, host->name);
        }
    }
    return view_printf(view, "The cluster serves without the writes that %s accepted in another cluster history.%s",
                       names(view, side), removed);
}

/* kedgeutl cannot recover from etcd's files, and etcd sets no data aside. */
static void report_etcd(struct report *report, struct hosts side, struct member_set members)
{
    const struct cluster_view *view = report->view;
    const char *hosts = names(view, side);
    report_finding(
        report, FINDING_HISTORY_CONFLICT, members,
        view_printf(view,
                    "etcd has run on %s with the data from before the restore, and may have accepted writes "
                    "that the cluster lacks.",
                    hosts),
        view_printf(view,
                    "stop your clients, and choose a side. To keep etcd's data and lose this cluster's: "
                    "stop each member of this cluster, move its data directory aside, and add it to the "
                    "etcd members again. To drop etcd's data: stop %s, move %s aside, and start kedge there.",
                    hosts, side.count == 1 ? "its data directory" : "their data directories"));
}

void check_holders(struct report *report)
{
    const struct cluster_view *view = report->view;
    struct hosts rest = view->leader != 0 ? collect(view) : (struct hosts){0};
    while (rest.count > 0) {
        const struct hosts side = take_side(view, &rest);
        struct member_set members = view_select(view, NULL);
        for (const struct host *host = side.items; host < side.items + side.count; host++) {
            if (host->member != NULL) {
                member_set_add(&members, host->member);
                host->member->has_other_history = true;
            }
        }
        mark_explained(members);
        if (side.items[0].holder->runs_etcd) {
            report_etcd(report, side, members);
            continue;
        }
        const char *next = view_printf(view,
                                       "stop your clients, and choose a side. To keep those writes and lose any that "
                                       "only the cluster has: %s. To drop them: %s.",
                                       how_to_keep(view, side), how_to_drop(view, side));
        report_finding(report, FINDING_HISTORY_CONFLICT, members, describe(view, side), next)->anchor =
            (char *)(uintptr_t)ANCHOR;
    }
}
