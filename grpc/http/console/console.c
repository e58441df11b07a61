/* Renders the cluster status as HTML. */
#include "grpc/http/console/console.h"

#include "base/text/escape.h"
#include "base/text/human.h"
#include "core/health/diagnosis.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COLUMNS 9
#define ROWS 64
#define TEXT_BYTES 4096
#define REPAIR_SHOWN_S (7 * 86400)

/* What is printed on. */
struct paper {
    struct buffer *out;
    struct arena arena;
    /* the table that is being filled */
    const char *const *headings;
    size_t columns, rows;
    const char *cells[ROWS][COLUMNS];
};

/* --- the sentence ------------------------------------------------------------------------------------------------- */

static struct diagnosis_member *members_of(struct arena *arena, const Kedgepb__Overview *o)
{
    struct diagnosis_member *members = arena_zalloc(arena, (o->n_members + 1) * sizeof *members);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__MemberOverview *m = o->members[i];
        members[i] = (struct diagnosis_member){
            .id = m->id, .name = m->name, .learner = m->learner, .said = m->said, .clock_ahead_ms = m->clock_ahead_ms};
    }
    return members;
}

/* --- tables ------------------------------------------------------------------------------------------------------- */

static void put(struct paper *p, const char *text)
{
    buffer_append(p->out, text, strlen(text));
}

/* For anything that can contain the name of a key, a client or a member. */
static void put_text(struct paper *p, const char *text)
{
    escape_html(p->out, bytes_str(text), TEXT_BYTES);
}

static const char *printable(struct paper *p, const char *text)
{
    return escape_text_into(arena_alloc(&p->arena, ESCAPE_NAME + 1), ESCAPE_NAME + 1, bytes_str(text));
}

static void begin_table(struct paper *p, const char *const *headings, size_t columns)
{
    p->headings = headings;
    p->columns = columns;
    p->rows = 0;
}

/* The cells of a new row, to be filled; the last one is given again when there is no room. */
static const char **row(struct paper *p)
{
    const char **cells = p->cells[p->rows < ROWS ? p->rows++ : ROWS - 1];
    for (size_t i = 0; i < COLUMNS; i++) {
        cells[i] = "";
    }
    return cells;
}

static void heading(struct paper *p, const char *title)
{
    put(p, "<h2>");
    put_text(p, title);
    put(p, "</h2>\n");
}

static void print_html_table(struct paper *p)
{
    put(p, "<table><tr>");
    for (size_t c = 0; c < p->columns; c++) {
        put(p, "<th>");
        put_text(p, p->headings[c]);
    }
    for (size_t r = 0; r < p->rows; r++) {
        put(p, "</tr>\n<tr>"); /* the line's end in a cell would be a text */
        for (size_t c = 0; c < p->columns; c++) {
            buffer_printf(p->out, "<td data-is=\"%s\">", p->headings[c]);
            put_text(p, p->cells[r][c]);
        }
    }
    put(p, "</table>\n");
}

static void end_table(struct paper *p, const char *title)
{
    for (size_t r = 0; r < p->rows; r++) {
        for (size_t c = 0; c < p->columns; c++) {
            p->cells[r][c] = printable(p, p->cells[r][c]);
        }
    }
    if (p->rows > 0) {
        heading(p, title);
        print_html_table(p);
    }
}

/* --- what the cells say ------------------------------------------------------------------------------------------- */

static const char *quoted(struct paper *p, ProtobufCBinaryData key)
{
    struct buffer text = {0};
    escape_quoted(&text, bytes_of(key.data, key.len), ESCAPE_NAME);
    const char *kept = arena_printf(&p->arena, "%.*s", (int)text.len - 2, (const char *)text.data + 1);
    buffer_free(&text);
    return kept;
}

static const char *number(struct paper *p, double value)
{
    return human_number(&p->arena, value);
}

static const char *pace(struct paper *p, const Kedgepb__Pace *pace)
{
    if (pace == NULL) {
        return "";
    }
    double ms = (double)pace->waiting_ms > pace->ms && pace->waiting_ms >= 1000 ? (double)pace->waiting_ms : pace->ms;
    return pace->normal_ms > 0 ? arena_printf(&p->arena, "%s (%s)", number(p, ms), number(p, pace->normal_ms))
                               : number(p, ms);
}

static const char *role_of(const Kedgepb__MemberOverview *m, uint64_t leader)
{
    return m->said == NULL        ? "no answer"
           : m->id == leader      ? "leader"
           : m->learner           ? "learner"
           : m->said->id == 0     ? "reachable"
           : m->said->leader == 0 ? "no leader"
                                  : "follower";
}

static const char *room(struct paper *p, const Kedgepb__Vitals *said)
{
    const char *size = human_bytes(&p->arena, said->size);
    return said->quota == 0 ? size : arena_printf(&p->arena, "%s of %s", size, human_bytes(&p->arena, said->quota));
}

static void print_members(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {
        "name",     "role",  "since election", "lag", "sync ms (normal)", "write ms (normal)",
        "writes/s", "store", "version"};
    uint64_t leader = diagnosis_leader(members_of(&p->arena, o), o->n_members), newest = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *said = o->members[i]->said;
        newest = said != NULL && said->applied > newest ? said->applied : newest;
    }
    begin_table(p, headings, 9);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *said = o->members[i]->said;
        const char **cells = row(p);
        cells[0] = *o->members[i]->name == '\0' ? "(never started)" : o->members[i]->name;
        cells[1] = role_of(o->members[i], leader);
        if (said != NULL && said->id != 0) {
            cells[2] = said->leader_ms == 0 ? "" : human_ms(&p->arena, said->leader_ms);
            cells[3] = arena_printf(&p->arena, "%" PRIu64, newest - said->applied);
            cells[4] = pace(p, said->syncs);
            cells[5] = pace(p, said->writes);
            cells[6] = said->writes == NULL ? "" : number(p, said->writes->per_s);
            cells[7] = room(p, said);
            cells[8] = said->version;
        }
    }
    end_table(p, "Members");
}

/* Paths and causes are too long for a table, so each gets a line. */
static void print_note(struct paper *p, size_t *count, const char *member, const char *text)
{
    if ((*count)++ == 0) {
        heading(p, "Repairs and scrubs");
    }
    put(p, "<p>");
    put_text(p, arena_printf(&p->arena, "%s: %s", printable(p, member), text));
    put(p, "\n");
}

static void print_integrity(struct paper *p, size_t *count, const char *member, const Kedgepb__Vitals *said)
{
    struct arena *a = &p->arena;
    const Kedgepb__Scrub *scrub = said->integrity->scrub;
    const Kedgepb__Repair *repair = said->integrity->repair;
    if (*said->integrity->corruption != '\0') {
        print_note(p, count, member, arena_printf(a, "corrupt and not repaired: %s", said->integrity->corruption));
    }
    if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__CORRUPT && *said->integrity->corruption != '\0') {
        print_note(p, count, member, scrub->action);
    } else if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__FAILED) {
        print_note(p, count, member, arena_printf(a, "the last scrub could not finish: %s", scrub->reason));
    } else if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__RUNNING) {
        print_note(p, count, member,
                   arena_printf(a, "scrub in progress, %s of %s", human_bytes(a, scrub->checked_bytes),
                                human_bytes(a, scrub->total_bytes)));
    }
    if (repair != NULL && repair->time > said->wall_ms / 1000 - REPAIR_SHOWN_S) {
        print_note(p, count, member,
                   arena_printf(a, "%s repair %s at %s; cause: %s", repair->kind, repair->state,
                                human_time(a, repair->time), repair->cause));
        if (*repair->directory != '\0' && said->integrity->damaged_bytes > 0) {
            print_note(p, count, member, arena_printf(a, "the damaged files are in %s", repair->directory));
        }
    }
}

static void print_repairs(struct paper *p, const Kedgepb__Overview *o)
{
    size_t count = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *said = o->members[i]->said;
        if (said != NULL && said->integrity != NULL) {
            print_integrity(p, &count, o->members[i]->name, said);
        }
    }
}

static void print_stages(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"stage", "p50 ms", "p99 ms"};
    begin_table(p, headings, 3);
    for (size_t i = 0; i < o->n_stages; i++) {
        const char **cells = row(p);
        cells[0] = o->stages[i]->name;
        cells[1] = number(p, o->stages[i]->half_ms);
        cells[2] = number(p, o->stages[i]->most_ms);
    }
    end_table(p, "Write latency by stage");
}

static void print_groups(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"prefix", "keys", "bytes", "writes since start", "reads"};
    begin_table(p, headings, 5);
    for (size_t i = 0; i < o->n_groups; i++) {
        const char **cells = row(p);
        cells[0] = quoted(p, o->groups[i]->name);
        cells[1] = arena_printf(&p->arena, "%" PRIu64, o->groups[i]->keys);
        cells[2] = human_bytes(&p->arena, o->groups[i]->bytes);
        cells[3] = arena_printf(&p->arena, "%" PRIu64, o->groups[i]->writes);
        cells[4] = arena_printf(&p->arena, "%" PRIu64, o->groups[i]->reads);
    }
    end_table(p, "What fills the store");
}

static void print_clients(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"client", "certificate", "calls/s", "sent/s", "open streams"};
    begin_table(p, headings, 5);
    for (size_t i = 0; i < o->n_clients; i++) {
        const char **cells = row(p);
        cells[0] = o->clients[i]->address;
        cells[1] = o->clients[i]->common_name;
        cells[2] = number(p, o->clients[i]->calls_per_s);
        cells[3] = human_bytes(&p->arena, (uint64_t)o->clients[i]->bytes_per_s);
        cells[4] = arena_printf(&p->arena, "%" PRIu64, o->clients[i]->streams);
    }
    end_table(p, "Clients of this member");
}

static void print_watches(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"client", "watchers", "behind", "queued", "example key"};
    begin_table(p, headings, 5);
    for (size_t i = 0; i < o->n_watches; i++) {
        const char **cells = row(p);
        cells[0] = o->watches[i]->address;
        cells[1] = arena_printf(&p->arena, "%" PRIu64, o->watches[i]->watchers);
        cells[2] = arena_printf(&p->arena, "%" PRIu64, o->watches[i]->behind);
        cells[3] = human_bytes(&p->arena, o->watches[i]->waiting_bytes);
        cells[4] = quoted(p, o->watches[i]->key);
    }
    end_table(p, "Watches of this member");
}

/* Of all members, the newest first. */
static const Kedgepb__Event *newest_event(const Kedgepb__Overview *o, size_t *at, const char **whose)
{
    const Kedgepb__Event *newest = NULL;
    size_t of = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *said = o->members[i]->said;
        if (said != NULL && at[i] < said->n_events && (newest == NULL || said->events[at[i]]->time > newest->time)) {
            newest = said->events[at[i]];
            of = i;
        }
    }
    if (newest != NULL) {
        at[of]++;
        *whose = o->members[of]->name;
    }
    return newest;
}

static void print_events(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"time", "seen by", "event"};
    size_t *at = arena_zalloc(&p->arena, (o->n_members + 1) * sizeof *at);
    const Kedgepb__Event *event;
    const char *whose = "";
    begin_table(p, headings, 3);
    for (size_t i = 0; i < 50 && (event = newest_event(o, at, &whose)) != NULL; i++) {
        const char **cells = row(p);
        cells[0] = human_time(&p->arena, event->time);
        cells[1] = whose;
        cells[2] = event->text;
    }
    end_table(p, "Events");
}

/* --- ten minutes as lines ----------------------------------------------------------------------------------------- */

static uint32_t second_value(const Kedgepb__Second *second, unsigned what)
{
    return what == 0 ? second->applied : what == 1 ? second->write_ms : second->sync_ms;
}

static void print_line(struct paper *p, const Kedgepb__Vitals *said, unsigned what, const char *name)
{
    enum { WIDTH = 600, HEIGHT = 60 };
    uint32_t most = 1;
    for (size_t i = 0; i < said->n_seconds; i++) {
        uint32_t value = second_value(said->seconds[i], what);
        most = value > most ? value : most;
    }
    buffer_printf(p->out,
                  "<figure><figcaption>%s, peak %" PRIu32 "</figcaption>"
                  "<svg viewBox=\"0 0 %d %d\" preserveAspectRatio=\"none\"><polyline points=\"",
                  name, most, WIDTH, HEIGHT);
    for (size_t i = 0; i < said->n_seconds; i++) {
        uint64_t up = (uint64_t)second_value(said->seconds[i], what) * (HEIGHT - 4) / most;
        buffer_printf(p->out, "%zu,%d ", WIDTH - said->n_seconds + i, HEIGHT - 2 - (int)up);
    }
    put(p, "\"/></svg></figure>\n");
}

static void print_lines(struct paper *p, const Kedgepb__Overview *o)
{
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *said = o->members[i]->said;
        if (o->members[i]->name == o->asked && said != NULL && said->n_seconds > 1) {
            heading(p, "Last ten minutes on this member");
            print_line(p, said, 0, "changes per second");
            print_line(p, said, 1, "write latency in ms");
            print_line(p, said, 2, "sync latency in ms");
        }
    }
}

/* --- all of it ---------------------------------------------------------------------------------------------------- */

static void print_evidence(struct paper *p, const Kedgepb__Overview *o)
{
    print_members(p, o);
    print_repairs(p, o);
    print_lines(p, o);
    print_stages(p, o);
    print_groups(p, o);
    print_clients(p, o);
    print_watches(p, o);
    print_events(p, o);
    if (o->restricted) {
        put(p, "<p>");
        put(p, "Clients must authenticate, so keys and clients are hidden. To see them, run kedgectl top as root.\n");
    }
}

/* The page refreshes itself every two seconds. If the member stops responding, the footer shows since when. */
static const char head[] =
    "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content=\"width=device-width\">\n"
    "<title>kedge</title><style>\n"
    ":root{color-scheme:light dark}body{font:15px/1.4 system-ui,sans-serif;margin:0 auto;max-width:70em;padding:1em}\n"
    "h1{font-size:1.5em;margin:0;padding:.7em;border-radius:.4em;color:#fff;background:#b3261e}\n"
    "h1.well{background:#1d6b36}h2{font-size:1.05em;margin:1.6em 0 .4em}p.next{margin:.6em}\n"
    "table{border-collapse:collapse;width:100%}td,th{text-align:left;padding:.25em .8em .25em 0;vertical-align:top;\n"
    "border-bottom:1px solid #8884;overflow-wrap:anywhere}th{font-weight:500;opacity:.7;overflow-wrap:normal}\n"
    "figure{margin:.4em 0}figcaption{font-size:.85em;opacity:.7}svg{width:100%;height:60px;background:#8881}\n"
    "polyline{fill:none;stroke:#4a7dd6;stroke-width:1.5;vector-effect:non-scaling-stroke}footer{margin-top:2em;opacity:"
    ".7}\n"
    "@media(max-width:45em){th{display:none}tr{display:block;padding:.5em 0;border-bottom:1px solid #8886}\n"
    "td{display:inline-block;border:0;padding:0 1em 0 0}td::before{content:attr(data-is)' "
    "';font-size:.85em;opacity:.7}\n"
    "td:empty{display:none}td:first-child{display:block;font-weight:600}td:first-child::before{content:none}}\n"
    "</style><main>\n";

static const char tail[] =
    "</main><footer>Refreshes every two seconds. <a href=\"?format=text\">text</a> <a href=\"?format=json\">json</a>"
    " <span id=lost></span></footer>\n"
    "<script>let since;setInterval(async()=>{try{const r=await fetch('?format=html',{cache:'no-store'}),\n"
    "d=new DOMParser().parseFromString(await r.text(),'text/html');document.querySelector('main').replaceWith(\n"
    "d.querySelector('main'));since=lost.textContent=''}catch{since=since||new Date().toLocaleTimeString();\n"
    "lost.textContent='This member has not responded since '+since+'.'}},2000)</script></html>\n";

void console_page(const Kedgepb__Overview *o, struct buffer *out)
{
    struct paper p = {.out = out};
    put(&p, head);
    put(&p, o->healthy ? "<h1 class=well>" : "<h1>");
    put_text(&p, o->sentence);
    put(&p, "</h1>\n");
    if (*o->next != '\0') {
        put(&p, "<p class=next>Next: ");
        put_text(&p, o->next);
        put(&p, "\n");
    }
    buffer_printf(out, "<p class=next>As seen by ");
    put_text(&p, o->asked);
    put(&p, ".\n");
    print_evidence(&p, o);
    put(&p, tail);
    arena_free(&p.arena);
}
