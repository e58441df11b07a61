/* Renders the cluster status as text. */
#include "grpc/status/overview.h"

#include "base/text/escape.h"
#include "base/text/human.h"
#include "base/text/terminal.h"
#include "core/health/diagnosis.h"
#include "grpc/status/backup_witness.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COLUMNS 11
#define ROWS 64
#define NARROWEST 10 /* no column is shortened below this */
#define TEXT_EVENTS 10
#define TEXT_BYTES 4096

/* The state of the text output. */
struct paper {
    struct buffer *out;
    struct arena arena;
    bool color;
    size_t width; /* of the terminal window; 0 = unlimited */
    /* the table that is being filled */
    const char *const *headings;
    size_t columns, rows;
    const char *cells[ROWS][COLUMNS];
    const char *states[ROWS]; /* colored text for each row's last cell; NULL = none */
};

/* --- the health summary ------------------------------------------------------------------------------------------- */

struct diagnosis_member *overview_members(struct arena *arena, const Kedgepb__Overview *o)
{
    struct diagnosis_member *members = arena_zalloc(arena, (o->n_members + 1) * sizeof *members);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__MemberOverview *m = o->members[i];
        members[i] = (struct diagnosis_member){.id = m->id,
                                               .name = m->name,
                                               .learner = m->learner,
                                               .vitals = m->said,
                                               .clock_ahead_ms = m->clock_ahead_ms,
                                               .refused = m->error};
    }
    return members;
}

void overview_diagnose(Kedgepb__Overview *o, struct arena *arena)
{
    const struct diagnosis diagnosis = diagnose(arena, overview_members(arena, o), o->n_members);
    o->healthy = diagnosis.healthy;
    o->sentence = (char *)(uintptr_t)diagnosis.sentence;
    o->next = (char *)(uintptr_t)diagnosis.next;
    o->severity = diagnosis.severity;
    o->findings = diagnosis.findings;
    o->n_findings = diagnosis.finding_count;
    o->notes = diagnosis.notes;
    o->n_notes = diagnosis.note_count;
    for (size_t i = 0; i < o->n_members; i++) {
        o->members[i]->severity = diagnosis_member_severity(&diagnosis, o->members[i]->id);
    }
}

/* --- tables ------------------------------------------------------------------------------------------------------- */

static void put(struct paper *p, const char *text)
{
    buffer_append(p->out, text, strlen(text));
}

/* For anything that can contain the name of a key, a client or a member. */
static void put_text(struct paper *p, const char *text)
{
    escape_text(p->out, bytes_str(text), TEXT_BYTES);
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
    memset(p->states, 0, sizeof p->states);
}

/* Adds a row and returns its cells. If the table is full, the last row is reused. */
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
    buffer_printf(p->out, "\n%s\n", terminal_paint(&p->arena, p->color, TERMINAL_BOLD, title));
}

/* Line 0 has the headings. */
static const char *cell_at(const struct paper *p, size_t line, size_t column)
{
    return line == 0 ? p->headings[column] : p->cells[line - 1][column];
}

/* In a window, the widest columns shrink until the table fits. */
static void measure_columns(const struct paper *p, size_t *widths)
{
    size_t total = 0;
    for (size_t c = 0; c < p->columns; c++) {
        for (size_t r = 0; r <= p->rows; r++) {
            size_t width = terminal_width(cell_at(p, r, c));
            widths[c] = width > widths[c] ? width : widths[c];
        }
        total += 2 + widths[c];
    }
    for (; p->width > 0 && total > p->width; total--) {
        size_t widest = 0;
        for (size_t c = 1; c < p->columns; c++) {
            widest = widths[c] >= widths[widest] ? c : widest;
        }
        widths[widest] -= widths[widest] > NARROWEST;
    }
}

static void print_table(struct paper *p)
{
    size_t widths[COLUMNS] = {0};
    measure_columns(p, widths);
    for (size_t r = 0; r <= p->rows; r++) {
        for (size_t c = 0; c < p->columns; c++) {
            const char *cell = terminal_shorten(&p->arena, cell_at(p, r, c), widths[c]);
            if (r > 0 && c + 1 == p->columns && p->states[r - 1] != NULL) {
                cell = p->states[r - 1];
            }
            buffer_printf(p->out, "  %s%*s", cell, (int)(widths[c] - terminal_width(cell)), "");
        }
        while (p->out->data[p->out->len - 1] == ' ') {
            p->out->len--;
        }
        put(p, "\n");
    }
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
        print_table(p);
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(Kedgepb__MemberOverview *const *)a)->name, (*(Kedgepb__MemberOverview *const *)b)->name);
}

void overview_sort_members(Kedgepb__Overview *o)
{
    qsort(o->members, o->n_members, sizeof *o->members, by_name);
}

/* --- cell contents ------------------------------------------------------------------------------------------------ */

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

static const char *latency(struct paper *p, const Kedgepb__Pace *pace)
{
    double ms = (double)pace->waiting_ms > pace->ms && pace->waiting_ms >= 1000 ? (double)pace->waiting_ms : pace->ms;
    return ms > 0 || pace->per_s > 0 ? number(p, ms) : "-";
}

static const char *pace(struct paper *p, const Kedgepb__Pace *pace)
{
    if (pace == NULL) {
        return "";
    }
    const char *ms = latency(p, pace);
    return pace->normal_ms > 0 ? arena_printf(&p->arena, "%s (%s)", ms, number(p, pace->normal_ms)) : ms;
}

const char *overview_role(const Kedgepb__MemberOverview *m, uint64_t leader)
{
    return m->said == NULL        ? "no answer"
           : m->id == leader      ? "leader"
           : m->learner           ? "learner"
           : m->said->id == 0     ? "reachable"
           : m->said->leader == 0 ? "no leader"
                                  : "follower";
}

static const char *size_of_quota(struct paper *p, const Kedgepb__Vitals *vitals)
{
    const char *size = human_bytes(&p->arena, vitals->size);
    return vitals->quota == 0 ? size : arena_printf(&p->arena, "%s of %s", size, human_bytes(&p->arena, vitals->quota));
}

const char *overview_program(struct arena *arena, const Kedgepb__MemberOverview *m)
{
    if (m->said == NULL) {
        return "";
    }
    bool etcd = *m->said->program == '\0' && *m->said->version != '\0';
    return etcd ? arena_printf(arena, "etcd %s", m->said->version) : m->said->program;
}

static const char *name_of(const Kedgepb__MemberOverview *m)
{
    return *m->name == '\0' ? "(never started)" : m->name;
}

static const char *lag_of(struct paper *p, const Kedgepb__Overview *o, const Kedgepb__Vitals *vitals)
{
    uint64_t newest = vitals->applied;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *other = o->members[i]->said;
        newest = other != NULL && other->applied > newest ? other->applied : newest;
    }
    return arena_printf(&p->arena, "%" PRIu64, newest - vitals->applied);
}

/* A row that has the member's name, role and, in the last column, its state. */
static const char **member_row(struct paper *p, const Kedgepb__Overview *o, const Kedgepb__MemberOverview *m)
{
    const char **cells = row(p);
    cells[0] = name_of(m);
    cells[1] = overview_role(m, diagnosis_leader(overview_members(&p->arena, o), o->n_members));
    if (m->said != NULL || m->severity != KEDGEPB__SEVERITY__OK) { /* a restarting member is not "ok" */
        cells[p->columns - 1] = overview_severity(m->severity);
        p->states[p->rows - 1] = overview_paint(&p->arena, p->color, m->severity, overview_severity(m->severity));
    }
    return cells;
}

static void print_members(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {
        "name",  "role",    "since election", "lag",  "sync ms (normal)", "write ms (normal)", "writes/s",
        "store", "version", "program",        "state"};
    begin_table(p, headings, 11);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        const char **cells = member_row(p, o, o->members[i]);
        cells[9] = overview_program(&p->arena, o->members[i]);
        if (vitals != NULL && vitals->id != 0) {
            cells[2] = vitals->leader_ms == 0 ? "" : human_ms(&p->arena, vitals->leader_ms);
            cells[3] = lag_of(p, o, vitals);
            cells[4] = pace(p, vitals->syncs);
            cells[5] = pace(p, vitals->writes);
            cells[6] = vitals->writes == NULL ? "" : number(p, vitals->writes->per_s);
            cells[7] = size_of_quota(p, vitals);
            cells[8] = vitals->version;
        }
    }
    end_table(p, "Members");
}

static void print_members_briefly(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"name", "role", "lag", "sync ms", "store", "program", "state"};
    begin_table(p, headings, 7);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        const char **cells = member_row(p, o, o->members[i]);
        const char *program = overview_program(&p->arena, o->members[i]), *commit = strstr(program, " (");
        cells[5] = commit == NULL ? program : arena_printf(&p->arena, "%.*s", (int)(commit - program), program);
        if (vitals != NULL && vitals->id != 0) {
            cells[2] = lag_of(p, o, vitals);
            cells[3] = vitals->syncs == NULL ? "" : latency(p, vitals->syncs);
            cells[4] = human_bytes(&p->arena, vitals->size);
        }
    }
    end_table(p, "Members");
}

static const char *time_or(struct paper *p, int64_t time_s, const char *otherwise)
{
    return time_s == 0 ? otherwise : human_time(&p->arena, time_s);
}

static const char *archive_of(struct paper *p, const Kedgepb__Backups *backups)
{
    return !backups->archive_enabled         ? "off"
           : *backups->archive_error != '\0' ? "failing"
           : backups->archive_lag_ms < 1000
               ? "up to date"
               : arena_printf(&p->arena, "%s behind", human_ms(&p->arena, backups->archive_lag_ms));
}

static void print_backups(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"member", "last backup", "last verified", "WAL archive", "destination"};
    begin_table(p, headings, 5);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Backups *backups = o->members[i]->said == NULL ? NULL : o->members[i]->said->backups;
        if (backups != NULL) {
            const char **cells = row(p);
            cells[0] = name_of(o->members[i]);
            const Kedgepb__MemberOverview *witness = backup_witness(o, o->members[i]);
            cells[1] = time_or(p, witness->said->backups->last_success, "-");
            cells[2] = time_or(p, witness->said->backups->last_verified, "-");
            cells[3] = archive_of(p, backups);
            cells[4] = arena_printf(&p->arena, "%s%s", backups->destination, backups->encrypted ? " (encrypted)" : "");
            if (witness != o->members[i]) { /* the same path may be on another disk */
                cells[4] = arena_printf(&p->arena, "%s (as seen by %s)", cells[4], name_of(witness));
            }
        }
    }
    end_table(p, "Backups");
}

static void print_certificates(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"member", "expires", "use", "subject"};
    begin_table(p, headings, 4);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        const Kedgepb__Certificate *first = NULL;
        for (size_t c = 0; vitals != NULL && c < vitals->n_certificates; c++) {
            first = first == NULL || vitals->certificates[c]->not_after < first->not_after ? vitals->certificates[c]
                                                                                           : first;
        }
        if (first != NULL) {
            const char **cells = row(p);
            cells[0] = name_of(o->members[i]);
            cells[1] = human_time(&p->arena, first->not_after);
            bool serves = first->position != KEDGEPB__CERTIFICATE__POSITION__CA && strcmp(first->use, "client") == 0;
            cells[2] = arena_printf(&p->arena, "%s%s", serves ? "server" : first->use,
                                    first->position == KEDGEPB__CERTIFICATE__POSITION__LEAF ? ""
                                    : first->position == KEDGEPB__CERTIFICATE__POSITION__CA ? " CA"
                                                                                            : " intermediate");
            cells[3] = first->subject;
        }
    }
    end_table(p, "Certificates that expire first");
}

static const char *client_on(struct paper *p, const char *name, const char *host)
{
    return arena_printf(&p->arena, "%s%s%s", *name == '\0' ? "a client" : name, *host == '\0' ? "" : " on ", host);
}

/* Each member gets an equal share of the rows, and sends its most urgent clients first. */
static void print_expiring_clients(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"member", "used by", "expires", "last seen", "renewal"};
    begin_table(p, headings, 5);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        for (size_t c = 0; vitals != NULL && c < vitals->n_expiring_clients && c < ROWS / o->n_members; c++) {
            const Kedgepb__ExpiringClient *client = vitals->expiring_clients[c];
            const char **cells = row(p);
            cells[0] = name_of(o->members[i]);
            cells[1] = client_on(p, client->common_name, client->host);
            cells[2] = human_time(&p->arena, client->not_after);
            cells[3] = client->connected ? "now" : human_time(&p->arena, client->last_seen);
            cells[4] = !client->overdue ? "not seen yet" : client->of_issuer ? "overdue (CA)" : "overdue";
        }
    }
    end_table(p, "Client certificates that expire within 30 days");
}

static void print_old_ca_users(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"member", "used by", "connections", "last seen", "CA"};
    begin_table(p, headings, 5);
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        for (size_t u = 0; vitals != NULL && u < vitals->n_old_ca_users; u++) {
            const Kedgepb__OldCaUser *user = vitals->old_ca_users[u];
            const char **cells = row(p);
            cells[0] = name_of(o->members[i]);
            cells[1] = user->member ? "the member itself" : client_on(p, user->common_name, user->host);
            cells[2] = user->member ? "" : arena_printf(&p->arena, "%" PRIu32, user->connections);
            cells[3] = user->member || user->connections > 0 ? "now" : human_time(&p->arena, user->last_seen);
            cells[4] = user->ca;
        }
    }
    end_table(p, "Certificates from an older CA");
}

/* Paths and causes are too long for a table, so each gets a line. */
static void print_note(struct paper *p, size_t *count, const char *member, const char *text)
{
    if ((*count)++ == 0) {
        heading(p, "Repairs and scrubs");
    }
    put(p, "  ");
    put_text(p, arena_printf(&p->arena, "%s: %s", printable(p, member), text));
    put(p, "\n");
}

static void print_repairs(struct paper *p, const Kedgepb__Overview *o)
{
    size_t count = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        if (vitals != NULL && vitals->integrity != NULL) {
            const struct overview_notes notes = overview_integrity(&p->arena, vitals);
            for (size_t k = 0; k < notes.count; k++) {
                print_note(p, &count, o->members[i]->name, notes.texts[k]);
            }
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
    static const char *const headings[] = {"prefix", "keys", "bytes", "writes since start", "reads", "history"};
    begin_table(p, headings, 6);
    for (size_t i = 0; i < o->n_groups; i++) {
        const char **cells = row(p);
        cells[0] = quoted(p, o->groups[i]->name);
        cells[1] = arena_printf(&p->arena, "%" PRIu64, o->groups[i]->keys);
        cells[2] = human_bytes(&p->arena, o->groups[i]->bytes);
        cells[3] = arena_printf(&p->arena, "%" PRIu64, o->groups[i]->writes);
        cells[4] = arena_printf(&p->arena, "%" PRIu64, o->groups[i]->reads);
        cells[5] = o->groups[i]->history_known ? human_bytes(&p->arena, o->groups[i]->history_bytes) : "-";
    }
    end_table(p, "Largest key prefixes");
}

static void print_clients(struct paper *p, const Kedgepb__Overview *o)
{
    static const char *const headings[] = {"client", "certificate", "connections", "calls/s", "sent/s", "open streams"};
    begin_table(p, headings, 6);
    for (size_t i = 0; i < o->n_client_hosts; i++) {
        const Kedgepb__Client *c = o->client_hosts[i];
        const char **cells = row(p);
        cells[0] = c->address;
        cells[1] = c->common_name;
        cells[2] = c->connections == 0 ? "" : arena_printf(&p->arena, "%" PRIu64, c->connections);
        cells[3] = number(p, c->calls_per_s);
        cells[4] = human_bytes(&p->arena, (uint64_t)c->bytes_per_s);
        cells[5] = arena_printf(&p->arena, "%" PRIu64, c->streams);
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

/* Returns the newest remaining event of any member, or NULL. at[i] counts the events already taken from member i. */
static const Kedgepb__Event *newest_event(const Kedgepb__Overview *o, size_t *at, const char **whose)
{
    const Kedgepb__Event *newest = NULL;
    size_t of = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        if (vitals != NULL && at[i] < vitals->n_events &&
            (newest == NULL || vitals->events[at[i]]->time > newest->time)) {
            newest = vitals->events[at[i]];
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
    for (size_t i = 0; i < TEXT_EVENTS && (event = newest_event(o, at, &whose)) != NULL; i++) {
        const char **cells = row(p);
        cells[0] = human_time(&p->arena, event->time);
        cells[1] = p->width == 0 ? whose : terminal_shorten(&p->arena, whose, NARROWEST);
        cells[2] = event->text;
    }
    end_table(p, "Events");
}

/* --- the whole report --------------------------------------------------------------------------------------------- */

static void print_evidence(struct paper *p, const Kedgepb__Overview *o)
{
    print_backups(p, o);
    print_certificates(p, o);
    print_expiring_clients(p, o);
    print_old_ca_users(p, o);
    print_repairs(p, o);
    print_stages(p, o);
    print_groups(p, o);
    print_clients(p, o);
    print_watches(p, o);
    print_events(p, o);
    if (o->restricted) {
        put(p, "\n");
        put(p, "Clients must authenticate, so keys and clients are hidden. To see them, run kedgectl top as root.\n");
    }
}

void overview_text(const Kedgepb__Overview *o, struct buffer *out)
{
    overview_report(o, false, out);
}

void overview_report(const Kedgepb__Overview *o, bool color, struct buffer *out)
{
    struct paper p = {.out = out, .color = color};
    overview_findings(o, color, out);
    print_members(&p, o);
    print_evidence(&p, o);
    arena_free(&p.arena);
}

void overview_window(const Kedgepb__Overview *o, bool color, size_t lines, size_t columns, struct buffer *out)
{
    struct paper p = {.out = out, .color = color, .width = columns};
    size_t table_lines = 3 + o->n_members;
    overview_findings_within(o, color, lines > table_lines ? lines - table_lines : 1, columns, out);
    print_members_briefly(&p, o);
    print_evidence(&p, o);
    arena_free(&p.arena);
}
