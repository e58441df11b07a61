/* The JSON form of the status command. Scripts rely on it, so every field is always present. */
#include "base/text/gojson.h"
#include "cmd/kedgectl/status/status.h"
#include "core/health/diagnosis.h"
#include "grpc/status/overview.h"
#include <inttypes.h>

static void text_field(struct buffer *out, const char *name, const char *text)
{
    buffer_printf(out, ",\"%s\":", name);
    gojson_string(out, bytes_str(text));
}

static void print_finding(struct buffer *out, const Kedgepb__Finding *f)
{
    buffer_printf(out, "{\"kind\":\"%s\"", f->kind);
    text_field(out, "severity", overview_severity(f->severity));
    text_field(out, "sentence", f->sentence);
    text_field(out, "next", f->next);
    text_field(out, "anchor", f->anchor);
    buffer_printf(out, ",\"members\":[");
    for (size_t i = 0; i < f->n_members; i++) {
        buffer_printf(out, "%s\"%" PRIx64 "\"", i == 0 ? "" : ",", f->members[i]);
    }
    buffer_printf(out, "]}");
}

/* IDs are hexadecimal strings, as the member commands take them. JSON tools would round a 64-bit number. */
static void print_member(struct buffer *out, const Kedgepb__MemberOverview *m, uint64_t leader)
{
    struct arena arena = {0};
    buffer_printf(out, "{\"id\":\"%" PRIx64 "\"", m->id);
    text_field(out, "name", m->name);
    text_field(out, "url", m->url);
    text_field(out, "role", overview_role(m, leader));
    text_field(out, "severity", overview_severity(m->severity));
    text_field(out, "program", overview_program(&arena, m));
    text_field(out, "version", m->said == NULL ? "" : m->said->version);
    buffer_printf(out, "}");
    arena_free(&arena);
}

void status_json(const struct status *status, const struct gate *gate, struct buffer *out)
{
    const Kedgepb__Overview *o = &status->overview;
    buffer_printf(out, "{\"healthy\":%s", o->healthy ? "true" : "false");
    text_field(out, "sentence", o->sentence);
    text_field(out, "next", o->next);
    text_field(out, "severity", overview_severity(o->severity));
    buffer_printf(out, ",\"findings\":[");
    for (size_t i = 0; i < o->n_findings; i++) {
        buffer_printf(out, "%s", i == 0 ? "" : ",");
        print_finding(out, o->findings[i]);
    }
    buffer_printf(out, "],\"notes\":[");
    for (size_t i = 0; i < o->n_notes; i++) {
        buffer_printf(out, "%s", i == 0 ? "" : ",");
        gojson_string(out, bytes_str(o->notes[i]));
    }
    buffer_printf(out, "],\"members\":[");
    for (size_t i = 0; i < o->n_members; i++) {
        buffer_printf(out, "%s", i == 0 ? "" : ",");
        print_member(out, o->members[i], status->leader);
    }
    buffer_printf(out, "]");
    if (gate != NULL) {
        buffer_printf(out, ",\"gate\":{\"open\":%s", gate->open ? "true" : "false");
        text_field(out, "reason", gate->reason);
        buffer_printf(out, "}");
    }
    buffer_printf(out, "}\n");
}
