/* Renders the summary, findings and notes as text. All of them can contain names, so they are escaped. */
#include "grpc/status/overview.h"

#include "base/text/escape.h"
#include "base/text/terminal.h"

#define SENTENCE_BYTES 4096

const char *overview_severity(Kedgepb__Severity severity)
{
    return severity == KEDGEPB__SEVERITY__OK ? "ok" : severity == KEDGEPB__SEVERITY__WARNING ? "warning" : "critical";
}

const char *overview_paint(struct arena *arena, bool color, Kedgepb__Severity severity, const char *text)
{
    enum terminal_color which = severity == KEDGEPB__SEVERITY__OK        ? TERMINAL_GREEN
                                : severity == KEDGEPB__SEVERITY__WARNING ? TERMINAL_YELLOW
                                                                         : TERMINAL_RED;
    return terminal_paint(arena, color, which, text);
}

static const char *printable(struct arena *arena, const char *text)
{
    return escape_text_into(arena_alloc(arena, SENTENCE_BYTES + 1), SENTENCE_BYTES + 1, bytes_str(text));
}

/* The summary of a cluster without findings can consist of notes. */
static bool is_in_summary(const Kedgepb__Overview *o, const char *note)
{
    return strstr(o->sentence, note) != NULL;
}

/* --- the full report ---------------------------------------------------------------------------------------------- */

/* Members that report their cluster ID are new enough to serve the guide. */
static const char *guide_of(struct arena *arena, const Kedgepb__Overview *o)
{
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__MemberOverview *m = o->members[i];
        if (m->said != NULL && m->said->cluster_id != 0 && strncmp(m->url, "http", 4) == 0) {
            return arena_printf(arena, "%s/status/troubleshooting", printable(arena, m->url));
        }
    }
    return "docs/guides/troubleshooting.md";
}

static void print_problem(struct arena *arena, bool color, const Kedgepb__Finding *f, struct buffer *out)
{
    buffer_printf(out, "%s\n", overview_paint(arena, color, f->severity, printable(arena, f->sentence)));
    if (*f->next != '\0') {
        buffer_printf(out, "Next: %s\n", printable(arena, f->next));
    }
}

static Kedgepb__Finding summary_of(const Kedgepb__Overview *o)
{
    return (Kedgepb__Finding){.severity = o->severity, .sentence = o->sentence, .next = o->next};
}

void overview_findings(const Kedgepb__Overview *o, bool color, struct buffer *out)
{
    struct arena arena = {0};
    if (o->n_findings == 0) {
        const Kedgepb__Finding summary = summary_of(o);
        print_problem(&arena, color, &summary, out);
    }
    for (size_t i = 0; i < o->n_findings; i++) {
        const Kedgepb__Finding *f = o->findings[i];
        buffer_printf(out, "%s", i == 0 ? "" : "\n");
        print_problem(&arena, color, f, out);
        buffer_printf(out, "Severity: %s. See %s%s%s\n", overview_severity(f->severity), guide_of(&arena, o),
                      *f->anchor == '\0' ? "" : "#", f->anchor);
    }
    const char *gap = "\n";
    for (size_t i = 0; i < o->n_notes; i++) {
        if (!is_in_summary(o, o->notes[i])) {
            buffer_printf(out, "%sNote: %s\n", gap, printable(&arena, o->notes[i]));
            gap = "";
        }
    }
    arena_free(&arena);
}

/* --- the report for a terminal window ----------------------------------------------------------------------------- */

enum detail { WITH_NEXT_STEPS, WHOLE_SENTENCES, ONE_LINE_EACH };

static const char *labeled(struct arena *arena, bool color, Kedgepb__Severity severity, const char *sentence)
{
    const char *label = severity == KEDGEPB__SEVERITY__OK        ? "OK"
                        : severity == KEDGEPB__SEVERITY__WARNING ? "WARNING"
                                                                 : "CRITICAL";
    return arena_printf(arena, "%s %s", overview_paint(arena, color, severity, label), printable(arena, sentence));
}

static const char *window_text(struct arena *arena, const Kedgepb__Overview *o, bool color, enum detail detail,
                               size_t columns)
{
    const Kedgepb__Finding summary = summary_of(o);
    const char *text = "";
    columns = detail == ONE_LINE_EACH ? SIZE_MAX : columns;
    for (size_t i = 0; i == 0 || i < o->n_findings; i++) {
        const Kedgepb__Finding *f = o->n_findings == 0 ? &summary : o->findings[i];
        text = arena_printf(arena, "%s%s\n", text,
                            terminal_wrap(arena, labeled(arena, color, f->severity, f->sentence), columns));
        if (detail == WITH_NEXT_STEPS && *f->next != '\0') {
            const char *next = arena_printf(arena, "Next: %s", printable(arena, f->next));
            text = arena_printf(arena, "%s%s\n", text, terminal_wrap(arena, next, columns));
        }
    }
    for (size_t i = 0; i < o->n_notes; i++) {
        if (!is_in_summary(o, o->notes[i])) {
            const char *note = arena_printf(arena, "Note: %s", printable(arena, o->notes[i]));
            text = arena_printf(arena, "%s%s\n", text, terminal_wrap(arena, note, columns));
        }
    }
    return text;
}

static size_t count_lines(const char *text)
{
    size_t count = 0;
    for (; *text != '\0'; text++) {
        count += *text == '\n';
    }
    return count;
}

void overview_findings_within(const Kedgepb__Overview *o, bool color, size_t lines, size_t columns, struct buffer *out)
{
    struct arena arena = {0};
    const char *text = window_text(&arena, o, color, WITH_NEXT_STEPS, columns);
    text = count_lines(text) <= lines ? text : window_text(&arena, o, color, WHOLE_SENTENCES, columns);
    text = count_lines(text) <= lines ? text : window_text(&arena, o, color, ONE_LINE_EACH, columns);
    size_t count = count_lines(text);
    if (count <= lines || lines < 2) {
        terminal_clip(out, text, lines, columns);
    } else {
        terminal_clip(out, text, lines - 1, columns);
        buffer_printf(out, "... and %zu more: run kedgectl status\n", count - (lines - 1));
    }
    arena_free(&arena);
}

void overview_headline(const Kedgepb__Overview *o, bool color, struct buffer *out)
{
    struct arena arena = {0};
    const char *text =
        o->n_findings < 2 ? o->sentence : arena_printf(&arena, "(1 of %zu) %s", o->n_findings, o->sentence);
    buffer_printf(out, "%s\n", labeled(&arena, color, o->severity, text));
    arena_free(&arena);
}
