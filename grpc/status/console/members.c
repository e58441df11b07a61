/* One card for each member. */
#include "grpc/status/console/page_impl.h"
#include "grpc/status/overview.h"
#include <inttypes.h>

static bool is_restarting(const struct page *p, uint64_t id)
{
    for (size_t i = 0; i < p->overview->n_members; i++) {
        const Kedgepb__Vitals *vitals = p->overview->members[i]->said;
        for (size_t l = 0; vitals != NULL && l < vitals->n_links; l++) {
            if (vitals->links[l]->to == id && vitals->links[l]->restarting) {
                return true;
            }
        }
    }
    return false;
}

/* A member that no finding names is green only if it can serve requests. */
static enum state member_state(const struct page *p, const Kedgepb__MemberOverview *m, const char **word)
{
    const enum state state = state_of(m->severity);
    if (state != STATE_OK) {
        *word = state == STATE_WARNING ? "Warning" : "Critical";
        return state;
    }
    if (m->said == NULL) {
        *word = is_restarting(p, m->id) ? "Restarting" : "Unknown";
        return STATE_NEUTRAL;
    }
    const bool serves = p->leader != NULL && m->said->leader != 0;
    *word = serves ? "OK" : "Running";
    return serves ? STATE_OK : STATE_NEUTRAL;
}

static const char *role_of(const struct page *p, const Kedgepb__MemberOverview *m)
{
    return m == p->leader         ? "Leader"
           : m->learner           ? "Learner"
           : vitals_of(m) == NULL ? "Voter"
           : m->said->leader == 0 ? "No leader"
                                  : "Follower";
}

static void print_fact(struct page *p, const char *label, const char *value, const char *detail)
{
    html(p, "<div><dt>%s</dt><dd class=\"value\">%s</dd><dd>%s</dd></div>", label, value, detail);
}

/* An operation that hangs is not part of the mean yet, so its age is shown instead. */
static void print_pace(struct page *p, const char *label, const Kedgepb__Pace *pace)
{
    if (pace != NULL && pace->waiting_ms >= 1000 && (double)pace->waiting_ms > pace->ms) {
        print_fact(p, label, text_latency(p, (double)pace->waiting_ms), "still waiting");
    } else if (pace == NULL || pace->per_s <= 0) {
        print_fact(p, label, "–", "idle");
    } else {
        print_fact(p, label, text_latency(p, pace->ms),
                   pace->normal_ms > 0 ? arena_printf(p->arena, "usual %s", text_latency(p, pace->normal_ms))
                                       : arena_printf(p->arena, "%s/s", human_number(p->arena, pace->per_s)));
    }
}

static void print_repair(struct page *p, const Kedgepb__Integrity *integrity)
{
    const Kedgepb__Repair *repair = integrity->repair;
    const char *time = human_time(p->arena, repair->time);
    if (repair->planned) {
        html(p, "<p class=\"remark\">Got a new member ID at %s. Cause: %s</p>", time, repair->cause);
    } else {
        html(p, "<p class=\"remark\">Repair (%s) %s at %s. Cause: %s</p>", repair->kind, repair->state, time,
             repair->cause);
    }
    if (*repair->directory != '\0' && integrity->damaged_bytes > 0) {
        html(p, "<p class=\"remark\">The %s in %s</p>", overview_set_aside(repair), repair->directory);
    }
}

static void print_integrity(struct page *p, const Kedgepb__Vitals *vitals)
{
    struct arena *a = p->arena;
    const Kedgepb__Scrub *scrub = vitals->integrity->scrub;
    const Kedgepb__Repair *repair = vitals->integrity->repair;
    const bool corrupt = *vitals->integrity->corruption != '\0';
    if (corrupt) {
        html(p, "<p class=\"remark\">Corrupt and not repaired: %s</p>", vitals->integrity->corruption);
    }
    if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__CORRUPT && corrupt) {
        html(p, "<p class=\"remark\">%s</p>", scrub->action);
    } else if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__FAILED) {
        html(p, "<p class=\"remark\">The last scrub could not finish: %s</p>", scrub->reason);
    } else if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__RUNNING) {
        html(p, "<p class=\"remark\">Scrub in progress: %s of %s</p>", human_bytes(a, scrub->checked_bytes),
             human_bytes(a, scrub->total_bytes));
    }
    if (repair != NULL && repair->time > vitals->wall_ms / 1000 - OVERVIEW_REPAIR_SHOWN_S) {
        print_repair(p, vitals->integrity);
    }
}

static void print_vitals(struct page *p, const Kedgepb__Vitals *vitals, uint64_t newest)
{
    struct arena *a = p->arena;
    html(p, "<dl>");
    print_fact(p, "Lag", text_count(p, newest - vitals->applied), newest - vitals->applied == 1 ? "entry" : "entries");
    print_pace(p, "Disk sync", vitals->syncs);
    print_pace(p, "Write", vitals->writes);
    print_fact(p, "Size", human_bytes(a, vitals->size),
               vitals->quota == 0 ? "no quota" : arena_printf(a, "of %s", human_bytes(a, vitals->quota)));
    html(p, "</dl>");
    if (vitals->integrity != NULL) {
        print_integrity(p, vitals);
    }
}

/* The commit, which follows the version in parentheses, is left to the tooltip. */
static void print_program(struct page *p, const Kedgepb__Vitals *vitals)
{
    const char *program = text_name(p, vitals->program), *version = text_name(p, vitals->version);
    if (*program == '\0') {
        html(p, "<span>etcd %s</span>", version);
        return;
    }
    html(p, "<span title=\"%s\">%s · API %s</span>", program,
         arena_printf(p->arena, "%.*s", (int)strcspn(program, "("), program), version);
}

static void print_card(struct page *p, const Kedgepb__MemberOverview *m, uint64_t newest)
{
    const Kedgepb__Vitals *vitals = vitals_of(m);
    const char *word;
    const enum state state = member_state(p, m, &word);
    html(p, "\n<section class=\"member %s\"><header><h3 title=\"ID %s\">%s</h3>", state_class(state),
         arena_printf(p->arena, "%" PRIx64, m->id), text_member(p, m));
    html(p, "<span class=\"role%s\">%s", m == p->leader ? " leader" : "", role_of(p, m));
    if (m == p->leader && vitals != NULL && vitals->leader_ms > 0) {
        html(p, " for %s", human_ms(p->arena, vitals->leader_ms));
    }
    html(p, "</span>");
    html_badge(p, state, word);
    html(p, "</header>");
    if (vitals != NULL) {
        print_vitals(p, vitals, newest);
    } else {
        html(p, "<p class=\"absent\">%s</p>",
             m->said != NULL    ? "It responds, but reports no figures."
             : *m->name == '\0' ? "It was added, but has never started."
                                : "No response");
    }
    html(p, "<footer><span>%s</span>", text_name(p, m->url));
    if (m->said != NULL) {
        print_program(p, m->said);
    }
    html(p, "</footer></section>");
}

void section_members(struct page *p)
{
    const Kedgepb__Overview *o = p->overview;
    uint64_t newest = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = vitals_of(o->members[i]);
        newest = vitals != NULL && vitals->applied > newest ? vitals->applied : newest;
    }
    html(p, "<div class=\"members\" id=\"members\">");
    for (size_t i = 0; i < o->n_members; i++) {
        print_card(p, o->members[i], newest);
    }
    html(p, "</div>\n");
}
