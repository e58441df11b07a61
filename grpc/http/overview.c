/* Renders the cluster status as text. */
#include "grpc/http/overview.h"

#include "base/text/escape.h"
#include "base/text/human.h"
#include "core/health/diagnosis.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COLUMNS 9
#define ROWS 64
#define TEXT_EVENTS 10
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

void overview_diagnose(Kedgepb__Overview *o, struct arena *arena)
{
    const struct diagnosis diagnosis = diagnose(arena, members_of(arena, o), o->n_members);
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
    put(p, "\n");
    put_text(p, title);
    put(p, "\n");
}

static void print_text_table(struct paper *p)
{
    size_t widths[COLUMNS] = {0};
    for (size_t r = 0; r <= p->rows; r++) {
        for (size_t c = 0; c < p->columns; c++) {
            size_t width = strlen(r == 0 ? p->headings[c] : p->cells[r - 1][c]);
            widths[c] = width > widths[c] ? width : widths[c];
        }
    }
    for (size_t r = 0; r <= p->rows; r++) {
        for (size_t c = 0; c < p->columns; c++) {
            const char *cell = r == 0 ? p->headings[c] : p->cells[r - 1][c];
            buffer_printf(p->out, "  %-*s", (int)widths[c], cell);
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
        print_text_table(p);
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
    put(p, "  ");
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
    for (size_t i = 0; i < TEXT_EVENTS && (event = newest_event(o, at, &whose)) != NULL; i++) {
        const char **cells = row(p);
        cells[0] = human_time(&p->arena, event->time);
        cells[1] = whose;
        cells[2] = event->text;
    }
    end_table(p, "Events");
}

/* --- all of it ---------------------------------------------------------------------------------------------------- */

static void print_evidence(struct paper *p, const Kedgepb__Overview *o)
{
    print_members(p, o);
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
    struct paper p = {.out = out};
    put_text(&p, o->sentence);
    put(&p, "\n");
    if (*o->next != '\0') {
        put(&p, "Next: ");
        put_text(&p, o->next);
        put(&p, "\n");
    }
    print_evidence(&p, o);
    arena_free(&p.arena);
}
