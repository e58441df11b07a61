/* Collects what the rules report, and sorts it. */
#include "core/health/rules.h"

struct report_entry {
    struct report_entry *next;
    enum finding_kind kind;
    Kedgepb__Finding finding; /* a note has only a sentence */
};

static char *as_field(const char *text)
{
    return (char *)(uintptr_t)text;
}

static struct report_entry *append(struct arena *arena, struct report_entry **list, const char *sentence)
{
    while (*list != NULL) {
        list = &(*list)->next;
    }
    *list = arena_zalloc(arena, sizeof **list);
    kedgepb__finding__init(&(*list)->finding);
    (*list)->finding.sentence = as_field(sentence);
    return *list;
}

Kedgepb__Finding *report_finding(struct report *report, enum finding_kind kind, struct member_set members,
                                 const char *sentence, const char *next)
{
    struct report_entry *entry = append(report->view->arena, &report->findings, sentence);
    Kedgepb__Finding *finding = &entry->finding;
    entry->kind = kind;
    finding->kind = as_field(finding_kinds[kind].name);
    finding->severity = finding_kinds[kind].severity;
    finding->anchor = as_field(finding_kinds[kind].anchor);
    finding->next = as_field(next);
    finding->members = arena_alloc(report->view->arena, (members.count + 1) * sizeof *finding->members);
    for (size_t i = 0; i < members.count; i++) {
        finding->members[finding->n_members++] = members.members[i]->id;
    }
    return finding;
}

void report_aside(struct report *report, const char *sentence)
{
    append(report->view->arena, &report->notes, sentence);
}

void report_transition(struct report *report, const char *sentence)
{
    report_aside(report, sentence);
    report->transition = report->transition == NULL ? sentence : report->transition;
}

void report_remark(struct report *report, const char *clause, const char *sentence)
{
    report_aside(report, sentence);
    report->remarks = view_printf(report->view, "%s; %s", report->remarks, clause);
}

bool report_has(const struct report *report, enum finding_kind kind)
{
    for (const struct report_entry *entry = report->findings; entry != NULL; entry = entry->next) {
        if (entry->kind == kind) {
            return true;
        }
    }
    return false;
}

void mark_explained(struct member_set members)
{
    for (size_t i = 0; i < members.count; i++) {
        members.members[i]->explained = true;
    }
}

static size_t length(const struct report_entry *list)
{
    size_t count = 0;
    for (; list != NULL; list = list->next) {
        count++;
    }
    return count;
}

static void collect(const struct report *report, Kedgepb__Severity severity, struct diagnosis *out)
{
    for (enum finding_kind kind = 0; kind < FINDING_KIND_COUNT; kind++) {
        for (struct report_entry *entry = report->findings; entry != NULL; entry = entry->next) {
            if (entry->kind == kind && entry->finding.severity == severity) {
                out->findings[out->finding_count++] = &entry->finding;
            }
        }
    }
}

struct diagnosis report_summarize(const struct report *report)
{
    struct arena *arena = report->view->arena;
    struct diagnosis out = {.findings = arena_alloc(arena, (length(report->findings) + 1) * sizeof(Kedgepb__Finding *)),
                            .notes = arena_alloc(arena, (length(report->notes) + 1) * sizeof *out.notes),
                            .next = ""};
    collect(report, KEDGEPB__SEVERITY__CRITICAL, &out);
    collect(report, KEDGEPB__SEVERITY__WARNING, &out);
    for (const struct report_entry *note = report->notes; note != NULL; note = note->next) {
        out.notes[out.note_count++] = note->finding.sentence;
    }
    if (out.finding_count > 0) {
        out.severity = out.findings[0]->severity;
        out.sentence = out.findings[0]->sentence;
        out.next = out.findings[0]->next;
    } else if (report->transition != NULL) {
        out.sentence = report->transition;
        out.next = "kedgectl status --wait";
    } else {
        out.healthy = true;
        out.sentence = arena_printf(arena, "Healthy%s.", report->remarks);
    }
    return out;
}
