/* The panels for the database's size and for its backups. */
#include "grpc/status/console/page_impl.h"

#define MOST_BACKUPS 4

static const Kedgepb__MemberOverview *fullest_member(const struct page *p)
{
    const Kedgepb__MemberOverview *fullest = NULL;
    double most = -1;
    for (size_t i = 0; i < p->overview->n_members; i++) {
        const Kedgepb__Vitals *vitals = vitals_of(p->overview->members[i]);
        const double share = vitals == NULL       ? -1
                             : vitals->quota == 0 ? 0
                                                  : (double)vitals->size / (double)vitals->quota;
        if (share > most) {
            most = share;
            fullest = p->overview->members[i];
        }
    }
    return fullest;
}

static bool has_quota_finding(const struct page *p, enum state *state)
{
    for (size_t i = 0; i < p->overview->n_findings; i++) {
        const Kedgepb__Finding *finding = p->overview->findings[i];
        if (strstr(finding->kind, "quota") != NULL || strstr(finding->kind, "space") != NULL) {
            *state = state_of(finding->severity);
            return true;
        }
    }
    return false;
}

static void print_quota(struct page *p, const Kedgepb__Vitals *vitals)
{
    struct arena *a = p->arena;
    enum state state = STATE_OK;
    const bool has_finding = has_quota_finding(p, &state);
    html(p, "<div class=\"quota %s\"><p><strong>%s</strong> ", has_finding ? state_class(state) : "",
         human_bytes(a, vitals->size));
    if (vitals->quota == 0) {
        html(p, "with no quota</p>");
    } else {
        const double share = (double)vitals->size / (double)vitals->quota;
        html(p, "of the %s quota<span>%s%%</span></p>", human_bytes(a, vitals->quota), human_number(a, 100 * share));
        html_bar(p, share);
    }
    html(p, "<p class=\"muted\">%s in use", human_bytes(a, vitals->in_use));
    if (vitals->compact_revision > 0) {
        html(p, " · compacted up to revision %s", text_count(p, (uint64_t)vitals->compact_revision));
    }
    if (has_finding && vitals->flood != NULL && vitals->flood->full_in_s > 0) {
        html(p, " · full in about %s at this rate", human_ms(a, vitals->flood->full_in_s * 1000));
    }
    html(p, "</p></div>");
}

static double stored_bytes(const Kedgepb__UsageGroup *group)
{
    return (double)group->bytes + (double)group->history_bytes;
}

static const char *traffic_text(struct page *p, const Kedgepb__UsageGroup *group, uint64_t count)
{
    return group->counted ? arena_printf(p->arena, "%s%s", text_count(p, count), group->resets != 0 ? "+" : "") : "–";
}

static void print_prefixes(struct page *p)
{
    static const char *const headings[] = {"Largest prefixes", "",       ">Live", ">History", ">Keys",
                                           ">Writes",          ">Reads", NULL};
    const Kedgepb__Overview *o = p->overview;
    html_table(p, headings);
    for (size_t i = 0; i < o->n_groups; i++) {
        const Kedgepb__UsageGroup *group = o->groups[i];
        html(p, "<tr><td class=\"key\">%s</td><td class=\"share\">", text_key(p, group->name));
        html_bar(p, stored_bytes(o->groups[0]) > 0 ? stored_bytes(group) / stored_bytes(o->groups[0]) : 0);
        html(p,
             "</td><td class=\"number\">%s</td><td class=\"number\">%s</td><td class=\"number\">%s</td>"
             "<td class=\"number\">%s</td><td class=\"number\">%s</td></tr>",
             human_bytes(p->arena, group->bytes),
             group->history_known ? human_bytes(p->arena, group->history_bytes) : "–", text_count(p, group->keys),
             traffic_text(p, group, group->writes), traffic_text(p, group, group->reads));
    }
    html_table_end(p);
    html(p, "<p class=\"muted\">Writes and reads are totals since the start of the member that serves this page.</p>");
}

void section_storage(struct page *p)
{
    const Kedgepb__MemberOverview *fullest = fullest_member(p);
    html_panel(p, "storage", "Storage",
               fullest == NULL ? "" : arena_printf(p->arena, "fullest member: %s", text_member(p, fullest)));
    if (fullest != NULL) {
        print_quota(p, fullest->said);
    }
    if (p->overview->restricted) {
        html(p, "<p class=\"empty\">Clients must authenticate, so keys and clients are hidden. "
                "To see them, <span class=\"if-login\">log in, or </span>run <code>kedgectl top</code> as root.</p>");
    } else if (p->overview->n_groups > 0) {
        print_prefixes(p);
    }
    html(p, "</section>");
}

/* --- backups ------------------------------------------------------------------------------------------------------ */

/* Picks the member with the newest backup data. Members learn of a backup at different times, or have their own. */
static const Kedgepb__MemberOverview *best_informed(const struct page *p)
{
    const Kedgepb__MemberOverview *best = NULL;
    int64_t best_rank = -1;
    for (size_t i = 0; i < p->overview->n_members; i++) {
        const Kedgepb__MemberOverview *m = p->overview->members[i];
        const Kedgepb__Backups *b = m->said == NULL ? NULL : m->said->backups;
        if (b == NULL) {
            continue;
        }
        int64_t rank = b->n_stored > 0 ? b->stored[0]->time : 0;
        for (size_t s = 0; s < b->n_spans; s++) {
            rank = b->spans[s]->until > rank ? b->spans[s]->until : rank;
        }
        if (best == NULL || rank > best_rank || (rank == best_rank && m == p->leader)) {
            best = m;
            best_rank = rank;
        }
    }
    return best;
}

static void print_moment(struct page *p, const char *label, int64_t time_s, const char *otherwise)
{
    html(p, "<div><dt>%s</dt><dd class=\"value\">", label);
    if (time_s == 0) {
        html(p, "%s", otherwise);
    } else {
        html_time(p, time_s);
    }
    html(p, "</dd></div>");
}

static double timeline_percent(const struct page *p, int64_t start_s, int64_t time_s)
{
    const double share = ((double)time_s - (double)start_s) / ((double)p->now_s - (double)start_s);
    return 1 + 98 * (share < 0 ? 0 : share > 1 ? 1 : share);
}

/* A band for each span that a restore can reach, and a dot for each backup. */
static void print_timeline(struct page *p, const Kedgepb__Backups *b)
{
    int64_t start_s = p->now_s - 1;
    for (size_t i = 0; i < b->n_stored; i++) {
        start_s = b->stored[i]->time < start_s ? b->stored[i]->time : start_s;
    }
    for (size_t i = 0; i < b->n_spans; i++) {
        start_s = b->spans[i]->from < start_s ? b->spans[i]->from : start_s;
    }
    html(p, "<svg class=\"timeline\" aria-hidden=\"true\">");
    for (size_t i = 0; i < b->n_spans; i++) {
        const double from = timeline_percent(p, start_s, b->spans[i]->from);
        const double until = timeline_percent(p, start_s, b->spans[i]->until);
        html(p, "<rect x=\"%f%%\" width=\"%f%%\" height=\"100%%\"/>", from, until > from ? until - from : 0);
    }
    for (size_t i = 0; i < b->n_stored; i++) {
        if (*b->stored[i]->damage == '\0') {
            html(p, "<circle cx=\"%f%%\" cy=\"50%%\" r=\"4\"/>", timeline_percent(p, start_s, b->stored[i]->time));
        }
    }
    html(p, "</svg><p class=\"ends\">");
    html_time(p, start_s);
    html(p, "<span>now</span></p>");
    for (size_t i = 0; i < b->n_spans; i++) {
        html(p, "<p class=\"span\">Restorable from <strong>%s</strong> to <strong>%s</strong> UTC</p>",
             text_utc(p, "%F %T", b->spans[i]->from), text_utc(p, "%F %T", b->spans[i]->until));
    }
}

static void print_stored(struct page *p, const Kedgepb__Backups *b)
{
    static const char *const headings[] = {"Newest backups (UTC)", ">Revision", ">Size", NULL};
    html_table(p, headings);
    for (size_t i = 0; i < b->n_stored && i < MOST_BACKUPS; i++) {
        const Kedgepb__StoredBackup *stored = b->stored[i];
        html(p, "<tr><td title=\"%s\">%s ", text_name(p, stored->name), text_utc(p, "%F %T", stored->time));
        if (*stored->damage != '\0') {
            html_badge(p, STATE_CRITICAL, "Damaged");
            html(p, " %s", stored->damage);
        }
        html(p, "</td><td class=\"number\">%s</td><td class=\"number\">%s</td></tr>",
             text_count(p, (uint64_t)stored->revision), human_bytes(p->arena, stored->stored_size));
    }
    html_table_end(p);
}

static void print_backup_error(struct page *p, const char *what, const char *error)
{
    if (*error != '\0') {
        html(p, "<p class=\"remark\"><strong>%s:</strong> %s</p>", what, error);
    }
}

void section_backups(struct page *p)
{
    const Kedgepb__MemberOverview *member = best_informed(p);
    html_panel(p, "backups", "Backups",
               member == NULL ? "" : arena_printf(p->arena, "reported by %s", text_member(p, member)));
    if (member == NULL) {
        html(p, "<p class=\"empty\">No member reports a backup destination. To take backups, set "
                "<code>--backup-dir</code> and <code>--backup-schedule</code>.</p></section>");
        return;
    }
    const Kedgepb__Backups *b = member->said->backups;
    html(p, "<dl>");
    print_moment(p, "Last backup", b->last_success, "never");
    print_moment(p, "Last verified", b->last_verified, "never");
    print_moment(p, b->overdue_since != 0 ? "Was due" : "Next", b->overdue_since != 0 ? b->overdue_since : b->next,
                 "–");
    html(p, "<div><dt>WAL archive lag</dt><dd class=\"value\">%s</dd></div></dl>",
         b->archive_enabled ? human_ms(p->arena, b->archive_lag_ms) : "no archive");
    print_backup_error(p, "The destination is unavailable", b->destination_error);
    print_backup_error(p, "The last attempt failed", b->error);
    print_backup_error(p, "The WAL archive fails", b->archive_error);
    if (b->n_stored > 0 || b->n_spans > 0) {
        print_timeline(p, b);
        print_stored(p, b);
    }
    html(p, "<p class=\"muted\">%s · %s%s%s%s</p></section>", b->encrypted ? "Encrypted" : "Not encrypted",
         *b->schedule == '\0' ? "no schedule" : "schedule ", b->schedule, *b->destination == '\0' ? "" : " · ",
         b->destination);
}
