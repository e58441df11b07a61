/* The console shows what the overview says, and no text in it can add markup. */
#include "core/health/finding_kinds.h"
#include "core/health/vitals.h"
#include "grpc/status/console/console.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define NOW_S INT64_C(1800000000) /* 2027-01-15T08:00:00Z */
#define DAY_S INT64_C(86400)
#define HOSTILE "\"'><evil>\x1b"

static struct arena arena;

#define NEW(Type, init) vitals_new(&arena, Type, init)
/* Appends a new message to a repeated field of at most 600. */
#define ADD(owner, field, Type, init)                                                                                  \
    ((owner)->field = (owner)->n_##field == 0 ? arena_alloc(&arena, 600 * sizeof(void *)) : (owner)->field,            \
     (owner)->field[(owner)->n_##field++] = NEW(Type, init))

static char *text(const char *constant)
{
    return arena_printf(&arena, "%s", constant);
}

static Kedgepb__Overview *healthy_cluster(void)
{
    Kedgepb__Overview *o = NEW(Overview, overview);
    for (unsigned id = 1; id <= 3; id++) {
        Kedgepb__MemberOverview *m = ADD(o, members, MemberOverview, member_overview);
        m->said = NEW(Vitals, vitals);
        m->id = m->said->id = id;
        m->name = arena_printf(&arena, "m%u", id);
        m->said->leader = 1;
        m->said->cluster_id = 0xc1d;
        m->said->wall_ms = NOW_S * 1000;
    }
    o->healthy = true;
    o->sentence = text("Healthy.");
    o->asked = text("m1");
    return o;
}

static const char *take(struct buffer *out)
{
    const char *page = arena_printf(&arena, "%.*s", (int)out->len, (const char *)out->data);
    buffer_free(out);
    return page;
}

static const char *render(const Kedgepb__Overview *o, bool can_log_in)
{
    struct buffer out = {0};
    console_page(o, can_log_in, &out);
    return take(&out);
}

static void expect(const char *page, const char *part, size_t times)
{
    size_t count = 0;
    for (const char *at = page; (at = strstr(at, part)) != NULL; at++) {
        count++;
    }
    if (count != times) {
        fail_msg("%zu times instead of %zu: %s", count, times, part);
    }
}

static void test_the_cluster_is_named(void **state)
{
    (void)state;
    Kedgepb__Overview *o = healthy_cluster();
    expect(render(o, false), "<title>Healthy: Cluster c1d", 1);
    o->members[2]->said->cluster_name = text("prod");
    expect(render(o, false), "<title>Healthy: prod", 1);
    expect(render(o, false), "class=\"member ok\"", 3);
}

static void test_every_finding_is_shown_with_its_link(void **state)
{
    (void)state;
    Kedgepb__Overview *o = healthy_cluster();
    for (unsigned i = 0; i < 2; i++) {
        Kedgepb__Finding *finding = ADD(o, findings, Finding, finding);
        finding->severity = o->members[i]->severity = i == 0 ? KEDGEPB__SEVERITY__CRITICAL : KEDGEPB__SEVERITY__WARNING;
        finding->sentence = arena_printf(&arena, "Problem %u.", i);
        finding->anchor = arena_printf(&arena, "entry-%u", i);
    }
    o->healthy = false;
    o->severity = KEDGEPB__SEVERITY__CRITICAL;
    o->sentence = o->findings[0]->sentence;
    const char *const parts[] = {"summary critical",
                                 "Problem 0.",
                                 "Problem 1.",
                                 "status/troubleshooting#entry-0",
                                 "status/troubleshooting#entry-1",
                                 "member critical",
                                 "member warning",
                                 "member ok"};
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        expect(render(o, false), parts[i], 1);
    }
}

static void test_a_restart_is_neither_green_nor_an_alarm(void **state)
{
    (void)state;
    Kedgepb__Overview *o = healthy_cluster();
    Kedgepb__Link *link = ADD(o->members[0]->said, links, Link, link);
    link->to = 3;
    link->restarting = true;
    o->members[2]->said = NULL;
    o->healthy = false;
    expect(render(o, false), "summary neutral", 1);
    expect(render(o, false), "member ok", 2);
    expect(render(o, false), ">Restarting<", 1);
    o->members[0]->said->leader = o->members[1]->said->leader = 0;
    expect(render(o, false), "member ok", 0);
}

static void test_a_chart_resolves_microseconds(void **state)
{
    (void)state;
    Kedgepb__Overview *o = healthy_cluster();
    for (unsigned i = 0; i < 3; i++) {
        Kedgepb__Second *second = ADD(o->members[0]->said, seconds, Second, second);
        second->writes = i == 1 ? 0 : 10;
        second->write_us = i == 1 ? 0 : 100 + 100 * i;
    }
    expect(render(o, false), "<span>320 µs</span><span>240 µs</span>", 1);
    expect(render(o, false), "d=\"M570 137h0M590 12h0\"", 1); /* a second without writes is a gap, not a zero */
    o->members[0]->said->seconds[1]->writes = 1;
    o->members[0]->said->seconds[1]->write_ms = 7; /* from an older member */
    expect(render(o, false), "<span>peak 7.0 ms</span>", 1);
}

static void test_what_members_share_is_shown_once(void **state)
{
    (void)state;
    Kedgepb__Overview *o = healthy_cluster();
    for (unsigned i = 0; i < 3; i++) {
        Kedgepb__Event *event = ADD(o->members[i]->said, events, Event, event);
        event->text = text("an election");
        event->time = NOW_S - (i == 2 ? 100 : i);
        Kedgepb__Certificate *certificate = ADD(o->members[i]->said, certificates, Certificate, certificate);
        certificate->subject = text("CN=shared");
        certificate->not_after = i == 0 ? NOW_S - 3 * DAY_S : NOW_S + 9 * DAY_S;
    }
    const char *page = render(o, false);
    expect(page, "an election", 2);
    expect(page, ">m1, m2<", 1);
    expect(page, "CN=shared", 2);
    expect(page, ">m2, m3<", 1);
    expect(page, ">Expired<", 1);
    expect(page, ">in 9 days<", 1);
    expect(page, ">Expires soon<", 0);
    Kedgepb__Finding *finding = ADD(o, findings, Finding, finding);
    finding->kind = text("certificate-expiring");
    finding->members = &o->members[1]->id;
    finding->n_members = 1;
    expect(render(o, false), ">Expires soon<", 1);
}

static void test_quota_and_restorable_spans(void **state)
{
    (void)state;
    Kedgepb__Overview *o = healthy_cluster();
    Kedgepb__Vitals *vitals = o->members[1]->said;
    vitals->size = 250;
    vitals->quota = 1000;
    vitals->backups = NEW(Backups, backups);
    Kedgepb__RestorableSpan *span = ADD(vitals->backups, spans, RestorableSpan, restorable_span);
    span->from = NOW_S - DAY_S;
    span->until = NOW_S - 1;
    expect(render(o, false), "<rect width=\"25.0%\"", 1);
    expect(render(o, false), "<strong>2027-01-14 08:00:00</strong> to <strong>2027-01-15 07:59:59</strong>", 1);
}

static void test_a_login_is_offered_only_where_it_helps(void **state)
{
    (void)state;
    Kedgepb__Overview *o = healthy_cluster();
    expect(render(o, true), "data-access=\"full\">", 1);
    o->restricted = true;
    expect(render(o, true), "data-access=\"login\">", 1);
    expect(render(o, false), "data-access=\"restricted\">", 1);
}

/* Sets every field, so fields that are added later are covered too. Every byte of a number is `fill`. */
static void *hostile_message(const ProtobufCMessageDescriptor *descriptor, int fill)
{
    uint8_t *message = arena_alloc(&arena, descriptor->sizeof_message);
    protobuf_c_message_init(descriptor, message);
    for (unsigned f = 0; f < descriptor->n_fields; f++) {
        const ProtobufCFieldDescriptor *field = &descriptor->fields[f];
        void *at = message + field->offset;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            *(size_t *)(void *)(message + field->quantifier_offset) = 1;
            at = *(void **)at = arena_zalloc(&arena, sizeof(ProtobufCBinaryData));
        }
        if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            *(void **)at = hostile_message(field->descriptor, fill);
        } else if (field->type == PROTOBUF_C_TYPE_STRING) {
            *(char **)at = text(HOSTILE);
        } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
            *(ProtobufCBinaryData *)at =
                (ProtobufCBinaryData){.len = strlen(HOSTILE), .data = (uint8_t *)text(HOSTILE)};
        } else if (field->type == PROTOBUF_C_TYPE_UINT64 || field->type == PROTOBUF_C_TYPE_INT64) {
            memset(at, fill, sizeof(uint64_t));
        }
    }
    return message;
}

static void test_no_text_becomes_markup(void **state)
{
    (void)state;
    for (int fill = 0; fill <= 0xff; fill += 0x55) {
        Kedgepb__Overview *o = hostile_message(&kedgepb__overview__descriptor, fill);
        const char *page = render(o, true);
        assert_non_null(strstr(page, "&lt;evil&gt;"));
        expect(page, "<evil", 0);
        expect(page, "\"'", 0);
        expect(page, "\x1b", 0);
    }
}

static const char *article_of(void (*print)(struct buffer *))
{
    struct buffer out = {0};
    print(&out);
    return strstr(take(&out), "<article>");
}

static void test_the_guides_are_html_and_cover_every_finding(void **state)
{
    (void)state;
    const char *troubleshooting = article_of(console_troubleshooting), *runbook = article_of(console_runbook);
    expect(troubleshooting, " id=\"no-leader\">No leader</h", 1);
    for (size_t kind = 0; kind < FINDING_KIND_COUNT; kind++) {
        expect(troubleshooting, arena_printf(&arena, " id=\"%s\"", finding_kinds[kind].anchor), 1);
    }
    const char *const markdown[] = {"```", "](", "**", "&lt;!--", "|---"};
    for (size_t i = 0; i < sizeof markdown / sizeof markdown[0]; i++) {
        expect(troubleshooting, markdown[i], 0);
        expect(runbook, markdown[i], 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_cluster_is_named),
        cmocka_unit_test(test_every_finding_is_shown_with_its_link),
        cmocka_unit_test(test_a_restart_is_neither_green_nor_an_alarm),
        cmocka_unit_test(test_a_chart_resolves_microseconds),
        cmocka_unit_test(test_what_members_share_is_shown_once),
        cmocka_unit_test(test_quota_and_restorable_spans),
        cmocka_unit_test(test_a_login_is_offered_only_where_it_helps),
        cmocka_unit_test(test_no_text_becomes_markup),
        cmocka_unit_test(test_the_guides_are_html_and_cover_every_finding),
    };
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
