/* The frame of the console's two pages. */
#include "grpc/status/console/console.h"

#include "core/health/diagnosis.h"
#include "grpc/status/console/page_impl.h"
#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/sha.h>

static const char icons[] =
    "<svg class=\"symbols\" aria-hidden=\"true\">"
    "<symbol id=\"icon-ok\" viewBox=\"0 0 24 24\"><circle cx=\"12\" cy=\"12\" r=\"10\"/>"
    "<path d=\"M7.5 12.5l3 3 6-6.5\"/></symbol>"
    "<symbol id=\"icon-warning\" viewBox=\"0 0 24 24\"><path d=\"M12 2.5L22.5 21h-21zM12 10v4.5M12 17.6v.1\"/>"
    "</symbol>"
    "<symbol id=\"icon-critical\" viewBox=\"0 0 24 24\"><path d=\"M8 2h8l6 6v8l-6 6H8l-6-6V8zM9 9l6 6M15 9l-6 6\"/>"
    "</symbol>"
    "<symbol id=\"icon-neutral\" viewBox=\"0 0 24 24\"><circle cx=\"12\" cy=\"12\" r=\"10\"/>"
    "<path d=\"M12 11v6M12 7.4v.1\"/></symbol>"
    "<symbol id=\"icon-logo\" viewBox=\"0 0 24 24\"><circle cx=\"12\" cy=\"4.5\" r=\"2.5\"/>"
    "<path d=\"M12 7v15M8 10.5h8M3 14c.5 5 4.5 8 9 8s8.5-3 9-8M3 14l3 1.5M21 14l-3 1.5\"/></symbol></svg>\n";

static void put(struct page *p, const char *markup)
{
    buffer_append(p->out, markup, strlen(markup));
}

/* Stops inside the open <nav>. `root` is the relative URL of the directory of /status, which a proxy may have moved. */
static void begin_document(struct page *p, const char *title, const char *root)
{
    html(p,
         "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">"
         "<meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">"
         "<link rel=\"icon\" href=\"data:,\"><title>%s · kedge</title><style>",
         title);
    put(p, console_style);
    put(p, "</style></head><body>");
    put(p, icons);
    html(p,
         "<nav><a class=\"logo\" href=\"%sstatus\"><svg class=\"icon\" aria-hidden=\"true\">"
         "<use href=\"#icon-logo\"/></svg>kedge</a>",
         root);
}

static const char *cluster_name(struct page *p)
{
    const char *name = p->own->cluster_name;
    for (size_t i = 0; i < p->overview->n_members && *name == '\0'; i++) {
        const Kedgepb__Vitals *vitals = vitals_of(p->overview->members[i]);
        name = vitals == NULL ? "" : vitals->cluster_name;
    }
    return *name != '\0' ? text_name(p, name) : arena_printf(p->arena, "Cluster %" PRIx64, p->own->cluster_id);
}

static void find_members(struct page *p)
{
    static const Kedgepb__Vitals nothing = KEDGEPB__VITALS__INIT;
    const Kedgepb__Overview *o = p->overview;
    struct diagnosis_member *members = arena_zalloc(p->arena, (o->n_members + 1) * sizeof *members);
    p->own = &nothing;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__MemberOverview *m = o->members[i];
        members[i] = (struct diagnosis_member){.id = m->id, .name = m->name, .learner = m->learner, .vitals = m->said};
        p->own = vitals_of(m) != NULL && strcmp(m->name, o->asked) == 0 ? m->said : p->own;
    }
    const uint64_t leader = diagnosis_leader(members, o->n_members);
    for (size_t i = 0; i < o->n_members; i++) {
        p->leader = o->members[i]->id == leader ? o->members[i] : p->leader;
    }
    p->now_s = p->own->wall_ms / 1000;
}

/* These are outside <main>, so a refresh leaves them alone. The form has no action and its fields have no names, so a
 * browser without the script cannot put the password into a URL. */
static void print_controls(struct page *p, const char *name)
{
    html(p,
         "<strong id=\"cluster\">%s</strong><span id=\"live\" hidden>Live</span>"
         "<a class=\"guide-link\" href=\"status/troubleshooting\">Troubleshooting</a>"
         "<button id=\"log-in\" hidden>Log in</button><button id=\"log-out\" hidden>Log out</button></nav>\n",
         name);
    put(p,
        "<div id=\"stale\" role=\"alert\" hidden></div><div id=\"notice\" role=\"status\" hidden></div>\n"
        "<noscript><p>JavaScript is off, so this page does not refresh.</p></noscript>\n"
        "<dialog id=\"login\"><form method=\"dialog\"><h2>Log in</h2>"
        "<p>A user with the root role also sees key prefixes, clients and watches.</p>"
        "<p id=\"unencrypted\" hidden>This connection has no TLS, so the password is sent unencrypted.</p>"
        "<label>User<input id=\"user\" value=\"root\" autocomplete=\"username\" required></label>"
        "<label>Password<input id=\"password\" type=\"password\" autocomplete=\"current-password\" autofocus></label>"
        "<p id=\"login-error\" role=\"alert\"></p><div><button type=\"button\" id=\"cancel\">Cancel</button>"
        "<button class=\"primary\">Log in</button></div></form></dialog>\n");
}

static void print_sections(struct page *p)
{
    section_summary(p);
    section_figures(p);
    section_members(p);
    section_charts(p);
    put(p, "<div class=\"panels\" id=\"panels\">");
    section_storage(p);
    section_backups(p);
    section_certificates(p);
    section_events(p);
    section_stages(p);
    section_clients(p);
    section_watches(p);
    put(p, "</div>\n");
    html(p,
         "<footer id=\"footer\"><span>Cluster ID %s · as seen by %s at %s UTC</span><span>"
         "<a href=\"status/troubleshooting\">Troubleshooting</a> · <a href=\"status/runbook\">Runbook</a> · "
         "<a href=\"?format=text\">Text</a> · <a href=\"?format=json\">JSON</a></span></footer>",
         arena_printf(p->arena, "%" PRIx64, p->own->cluster_id), text_name(p, p->overview->asked),
         text_utc(p, "%F %T", p->now_s));
}

void console_page(const Kedgepb__Overview *overview, bool can_log_in, struct buffer *out)
{
    static const char *const titles[] = {"Healthy", "Warning", "Critical"};
    struct arena arena = {0};
    struct page p = {.out = out, .arena = &arena, .overview = overview};
    find_members(&p);
    const char *name = cluster_name(&p);
    const enum state state = state_of(overview->severity);
    const char *title = state == STATE_OK && !overview->healthy ? "Notice" : titles[state];
    begin_document(&p, arena_printf(&arena, "%s: %s", title, name), "");
    print_controls(&p, name);
    html(&p, "<main data-member=\"%s\" data-access=\"%s\">", text_name(&p, overview->asked),
         !overview->restricted ? "full"
         : can_log_in          ? "login"
                               : "restricted");
    print_sections(&p);
    put(&p, "</main><script>");
    put(&p, console_script);
    put(&p, "</script></body></html>\n");
    arena_free(&arena);
}

void console_hide_login(struct buffer *page)
{
    static const char offer[] = "\" data-access=\"login\">", hidden[] = "\" data-access=\"fixed\">";
    _Static_assert(sizeof offer == sizeof hidden, "the attribute is replaced in place");
    void *found = page->len == 0 ? NULL : memmem(page->data, page->len, offer, sizeof offer - 1);
    if (found != NULL) {
        memcpy(found, hidden, sizeof hidden - 1);
    }
}

static void print_guide(const char *title, const char *article, struct buffer *out)
{
    struct page p = {.out = out};
    begin_document(&p, title, "../");
    html(&p, "<strong>%s</strong><a href=\"../status\">Cluster status</a></nav><article>\n", title);
    put(&p, article);
    put(&p, "</article></body></html>\n");
}

void console_troubleshooting(struct buffer *out)
{
    print_guide("Troubleshooting", console_troubleshooting_html, out);
}

void console_runbook(struct buffer *out)
{
    print_guide("Runbook", console_runbook_html, out);
}

static const char *hash_of(struct arena *arena, const char *text)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    uint8_t *base64 = arena_alloc(arena, 2 * sizeof digest);
    SHA256((const uint8_t *)text, strlen(text), digest);
    EVP_EncodeBlock(base64, digest, sizeof digest);
    return (const char *)base64;
}

const char *console_policy(struct arena *arena)
{
    return arena_printf(arena,
                        "default-src 'none'; style-src 'sha256-%s'; script-src 'sha256-%s'; connect-src 'self'; "
                        "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
                        hash_of(arena, console_style), hash_of(arena, console_script));
}
