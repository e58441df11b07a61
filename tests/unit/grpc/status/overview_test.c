/* The text forms of the cluster status. */
#include "base/text/terminal.h"
#include "core/health/vitals.h"
#include "grpc/status/overview.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static Kedgepb__Overview *overview_with(struct arena *arena, size_t members, size_t findings)
{
    Kedgepb__Overview *o = vitals_new(arena, Overview, overview);
    o->members = arena_alloc(arena, members * sizeof *o->members);
    for (; o->n_members < members; o->n_members++) {
        Kedgepb__MemberOverview *m = o->members[o->n_members] = vitals_new(arena, MemberOverview, member_overview);
        m->said = vitals_new(arena, Vitals, vitals);
        m->id = m->said->id = o->n_members + 1;
        m->name = arena_printf(arena, "m%zu", o->n_members + 1);
        m->said->leader = 1;
        m->said->version = arena_printf(arena, "3.6.4");
    }
    o->findings = arena_alloc(arena, findings * sizeof *o->findings);
    for (; o->n_findings < findings; o->n_findings++) {
        Kedgepb__Finding *f = o->findings[o->n_findings] = vitals_new(arena, Finding, finding);
        f->severity = o->n_findings == 0 ? KEDGEPB__SEVERITY__CRITICAL : KEDGEPB__SEVERITY__WARNING;
        f->sentence = arena_printf(arena, "Problem %zu\033.", o->n_findings);
        f->next = arena_printf(arena, "step %zu", o->n_findings);
        f->anchor = arena_printf(arena, "entry-%zu", o->n_findings);
    }
    o->sentence = o->findings[0]->sentence;
    o->severity = o->findings[0]->severity;
    return o;
}

static const char *take_text(struct arena *arena, struct buffer *out)
{
    const char *text = arena_printf(arena, "%.*s", (int)out->len, (const char *)out->data);
    buffer_free(out);
    *out = (struct buffer){0};
    return text;
}

static void test_every_finding_and_note_is_printed(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct buffer out = {0};
    Kedgepb__Overview *o = overview_with(&arena, 2, 2);
    char *note = arena_printf(&arena, "m2 is restarting.");
    o->notes = &note;
    o->n_notes = 1;
    overview_findings(o, false, &out);
    assert_string_equal(take_text(&arena, &out), "Problem 0\\x1b.\nNext: step 0\n"
                                                 "Severity: critical. See docs/guides/troubleshooting.md#entry-0\n\n"
                                                 "Problem 1\\x1b.\nNext: step 1\n"
                                                 "Severity: warning. See docs/guides/troubleshooting.md#entry-1\n\n"
                                                 "Note: m2 is restarting.\n");
    o->members[1]->url = arena_printf(&arena, "https://m2:2379");
    o->members[1]->said->cluster_id = 7;
    overview_findings(o, false, &out);
    assert_non_null(strstr(take_text(&arena, &out), "See https://m2:2379/status/troubleshooting#entry-1\n"));
    arena_free(&arena);
}

static void test_programs_backups_and_certificates_are_printed(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct buffer out = {0};
    Kedgepb__Overview *o = overview_with(&arena, 2, 1);
    Kedgepb__Vitals *vitals = o->members[0]->said;
    Kedgepb__Certificate leaf = KEDGEPB__CERTIFICATE__INIT, ca = KEDGEPB__CERTIFICATE__INIT, *chain[] = {&leaf, &ca};
    leaf.not_after = 172800;
    ca.not_after = 86400;
    ca.position = KEDGEPB__CERTIFICATE__POSITION__CA;
    ca.use = arena_printf(&arena, "peer");
    vitals->certificates = chain;
    vitals->n_certificates = 2;
    vitals->program = arena_printf(&arena, "kedge 0.1.0");
    vitals->backups = vitals_new(&arena, Backups, backups);
    vitals->backups->destination = arena_printf(&arena, "s3://b/p");
    vitals->backups->last_success = 60;
    overview_text(o, &out);
    const char *text = take_text(&arena, &out);
    assert_non_null(strstr(text, "  kedge 0.1.0  "));
    assert_non_null(strstr(text, "  etcd 3.6.4  "));
    assert_non_null(strstr(text, "  m1      1970-01-01T00:01:00Z  -              off          s3://b/p\n"));
    assert_non_null(strstr(text, "  m1      1970-01-02T00:00:00Z  peer CA\n"));
    arena_free(&arena);
}

static void test_outdated_backups_and_empty_latencies_are_not_printed(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct buffer out = {0};
    Kedgepb__Overview *o = overview_with(&arena, 3, 1);
    for (int64_t i = 0; i < 3; i++) {
        Kedgepb__Backups *backups = o->members[i]->said->backups = vitals_new(&arena, Backups, backups);
        backups->destination = arena_printf(&arena, "%s", i < 2 ? "/shared" : "/other");
        backups->last_success = 60 * (i + 1);
    }
    o->members[0]->said->writes = vitals_new(&arena, Pace, pace);
    o->members[0]->said->writes->normal_ms = 1.5;
    overview_text(o, &out);
    const char *text = take_text(&arena, &out);
    assert_non_null(
        strstr(text, "m1      1970-01-01T00:02:00Z  -              off          /shared (as seen by m2)\n"));
    assert_non_null(strstr(text, "  - (1.5)"));
    arena_free(&arena);
}

static void test_many_findings_leave_room_for_the_members(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct buffer out = {0};
    overview_window(overview_with(&arena, 5, 30), true, 22, 80, &out);
    terminal_clip(&out, take_text(&arena, &out), 22, 80);
    const char *text = take_text(&arena, &out);
    assert_non_null(strstr(text, "\033[31mCRITICAL\033[0m Problem 0"));
    assert_non_null(strstr(text, "Problem 12\\x1b.\n... and 17 more: run kedgectl status\n"));
    assert_non_null(strstr(text, "  m5  "));
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_finding_and_note_is_printed),
        cmocka_unit_test(test_programs_backups_and_certificates_are_printed),
        cmocka_unit_test(test_outdated_backups_and_empty_latencies_are_not_printed),
        cmocka_unit_test(test_many_findings_leave_room_for_the_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
