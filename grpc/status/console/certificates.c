/* The certificates of all members in one table. A certificate that several members use, such as a CA, has one row. */
#include "grpc/status/console/page_impl.h"
#include <stdlib.h>

struct row {
    const Kedgepb__Certificate *certificate;
    const char *members, *uses;
    const Kedgepb__MemberOverview *last_member;
    bool expiring;
};

static bool is_same(const Kedgepb__Certificate *a, const Kedgepb__Certificate *b)
{
    return a->position == b->position && a->not_before == b->not_before && a->not_after == b->not_after &&
           strcmp(a->subject, b->subject) == 0;
}

static bool has_expiry_warning(const Kedgepb__Overview *o, uint64_t member)
{
    for (size_t i = 0; i < o->n_findings; i++) {
        const Kedgepb__Finding *finding = o->findings[i];
        for (size_t m = 0; m < finding->n_members; m++) {
            if (finding->members[m] == member && strcmp(finding->kind, "certificate-expiring") == 0) {
                return true;
            }
        }
    }
    return false;
}

/* The diagnosis decides what "soon" means. Its warning names a member, and applies to that member's next expiry. */
static bool is_expiring(const struct page *p, const Kedgepb__MemberOverview *member, int64_t not_after)
{
    for (size_t i = 0; i < member->said->n_certificates; i++) {
        const int64_t other = member->said->certificates[i]->not_after;
        if (other >= p->now_s && other < not_after) {
            return false;
        }
    }
    return has_expiry_warning(p->overview, member->id);
}

static size_t add(struct page *p, struct row *rows, size_t count, const Kedgepb__MemberOverview *member,
                  const Kedgepb__Certificate *certificate)
{
    size_t at = 0;
    while (at < count && !is_same(rows[at].certificate, certificate)) {
        at++;
    }
    if (at == count) {
        rows[count++] = (struct row){.certificate = certificate, .members = "", .uses = ""};
    }
    struct row *row = &rows[at];
    row->expiring |= is_expiring(p, member, certificate->not_after);
    if (row->last_member != member) {
        row->members = text_list(p, row->members, text_member(p, member));
        row->last_member = member;
    }
    const bool serves =
        certificate->position != KEDGEPB__CERTIFICATE__POSITION__CA && strcmp(certificate->use, "client") == 0;
    const char *use = serves ? "server" : certificate->use;
    if (strstr(arena_printf(p->arena, " %s,", row->uses), arena_printf(p->arena, " %s,", use)) == NULL) {
        row->uses = text_list(p, row->uses, use);
    }
    return count;
}

static int by_expiry(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    const int64_t first = x->certificate->not_after, second = y->certificate->not_after;
    return first != second ? (first > second) - (first < second) : strcmp(x->members, y->members);
}

static void print_row(struct page *p, const struct row *row)
{
    const Kedgepb__Certificate *c = row->certificate;
    const char *position = c->position == KEDGEPB__CERTIFICATE__POSITION__CA             ? "CA for "
                           : c->position == KEDGEPB__CERTIFICATE__POSITION__INTERMEDIATE ? "intermediate for "
                                                                                         : "";
    html(p, "<tr><td title=\"%s\">%s<small>%s%s</small></td><td>%s</td><td class=\"number\">", text_name(p, c->file),
         text_name(p, c->subject), position, row->uses, row->members);
    if (c->not_after < p->now_s) {
        html_badge(p, STATE_CRITICAL, "Expired");
    } else if (c->not_before > p->now_s) {
        html_badge(p, STATE_CRITICAL, "Not valid yet");
    } else if (row->expiring) {
        html_badge(p, STATE_WARNING, "Expires soon");
    }
    html(p, " ");
    html_time(p, c->not_after);
    html(p, "<small>%s</small></td></tr>", text_utc(p, "%F", c->not_after));
}

void section_certificates(struct page *p)
{
    static const char *const headings[] = {"Subject", "Members", ">Expiry", NULL};
    const Kedgepb__Overview *o = p->overview;
    size_t most = 0, count = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        most += o->members[i]->said == NULL ? 0 : o->members[i]->said->n_certificates;
    }
    struct row *rows = arena_zalloc(p->arena, (most + 1) * sizeof *rows);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        for (size_t c = 0; vitals != NULL && c < vitals->n_certificates; c++) {
            count = add(p, rows, count, o->members[i], vitals->certificates[c]);
        }
    }
    qsort(rows, count, sizeof *rows, by_expiry);
    html_panel(p, "certificates", "Certificates", count == 0 ? "" : "the first to expire is on top");
    if (count == 0) {
        html(p, "<p class=\"empty\">No member reports a TLS certificate.</p></section>");
        return;
    }
    html_table(p, headings);
    for (size_t i = 0; i < count; i++) {
        print_row(p, &rows[i]);
    }
    html_table_end(p);
    html(p, "</section>");
}
