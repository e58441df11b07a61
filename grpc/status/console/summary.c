/* The top of the console: the findings, the notes and the cluster's main figures. */
#include "core/quorum.h"
#include "grpc/status/console/page_impl.h"

static const char *const severity_words[] = {"OK", "Warning", "Critical"};

static void print_advice(struct page *p, const char *next, const char *anchor)
{
    if (*next != '\0') {
        html(p, "<p class=\"next\"><span>Next</span><code>%s</code></p>", next);
    }
    if (*anchor != '\0') {
        html(p, "<a class=\"more\" href=\"status/troubleshooting#%s\">Troubleshooting guide →</a>", anchor);
    }
}

/* The first finding is the headline. */
static void print_other_findings(struct page *p)
{
    const Kedgepb__Overview *o = p->overview;
    html(p, "<ul class=\"findings\" id=\"findings\">");
    for (size_t i = 1; i < o->n_findings; i++) {
        const enum state state = state_of(o->findings[i]->severity);
        html(p, "<li>");
        html_badge(p, state, severity_words[state]);
        html(p, "<div><p>%s</p>", o->findings[i]->sentence);
        print_advice(p, o->findings[i]->next, o->findings[i]->anchor);
        html(p, "</div></li>");
    }
    for (size_t i = 0; i < o->n_notes; i++) {
        html(p, "<li>");
        html_badge(p, STATE_NEUTRAL, "Note");
        html(p, "<div><p>%s</p></div></li>", o->notes[i]);
    }
    html(p, "</ul>\n");
}

void section_summary(struct page *p)
{
    const Kedgepb__Overview *o = p->overview;
    const enum state state =
        !o->healthy && o->severity == KEDGEPB__SEVERITY__OK ? STATE_NEUTRAL : state_of(o->severity);
    html(p, "<section id=\"summary\" class=\"summary %s\">", state_class(state));
    html_icon(p, state);
    html(p, "<div>");
    if (o->n_findings > 0) {
        html(p, "<p class=\"level\">%s · %zu finding%s</p>", severity_words[state_of(o->severity)], o->n_findings,
             o->n_findings == 1 ? "" : "s");
    }
    html(p, "<h1>%s</h1>", o->sentence);
    if (o->healthy && p->leader != NULL) {
        html(p, "<p class=\"detail\">Every member responds, %s is the leader, and there are no findings.</p>",
             text_member(p, p->leader));
    }
    print_advice(p, o->next, o->n_findings > 0 ? o->findings[0]->anchor : "");
    html(p, "</div></section>\n");
    print_other_findings(p);
}

static void print_figure(struct page *p, const char *label, const char *value, const char *detail)
{
    html(p, "<div><dt>%s</dt><dd class=\"value\">%s</dd><dd>%s</dd></div>", label, value, detail);
}

void section_figures(struct page *p)
{
    const Kedgepb__Overview *o = p->overview;
    struct arena *a = p->arena;
    size_t responding = 0, reporting = 0, voters = 0;
    double writes_per_s = 0, write_ms = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        responding += vitals != NULL;
        voters += !o->members[i]->learner;
        if (vitals != NULL && vitals->writes != NULL) {
            reporting++;
            writes_per_s += vitals->writes->per_s;
            write_ms += vitals->writes->per_s * vitals->writes->ms;
        }
    }
    const char *scope =
        reporting == o->n_members ? "10 s average" : arena_printf(a, "%zu of %zu members", reporting, o->n_members);
    html(p, "<dl class=\"figures\" id=\"figures\">");
    print_figure(p, "Responding", arena_printf(a, "%zu of %zu", responding, o->n_members),
                 arena_printf(a, "a quorum is %zu", quorum_size(voters)));
    print_figure(p, "Leader", p->leader == NULL ? "None" : text_member(p, p->leader),
                 arena_printf(a, "term %s", text_count(p, p->own->term)));
    print_figure(p, "Writes", arena_printf(a, "%s/s", human_number(a, writes_per_s)), scope);
    print_figure(p, "Write latency", writes_per_s > 0 ? text_latency(p, write_ms / writes_per_s) : "–", scope);
    print_figure(p, "Keys", text_count(p, p->own->keys),
                 arena_printf(a, "revision %s", text_count(p, (uint64_t)p->own->revision)));
    print_figure(p, "Database", human_bytes(a, p->own->size),
                 p->own->quota == 0 ? "no quota" : arena_printf(a, "quota %s", human_bytes(a, p->own->quota)));
    html(p, "</dl>\n");
}
