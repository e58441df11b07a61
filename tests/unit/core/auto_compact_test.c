/* Compaction by itself, with etcd's times. */
#include "tests/support/core_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define MINUTE UINT64_C(60000)

static void begin(struct core_fixture *bed)
{
    core_fixture_open(bed);
    core_fixture_ready(bed);
}

/* Compactions that have ended since the last question. */
static size_t compactions(struct core_fixture *bed)
{
    size_t begun = 0, ended = 0;
    struct core_event note;
    while (core_take_event(bed->core, &note)) {
        begun += note.kind == CORE_EVENT_COMPACT_BEGIN;
        ended += note.kind == CORE_EVENT_COMPACT_END;
        assert_int_equal(note.error, 0);
    }
    assert_int_equal(begun, ended);
    return ended;
}

static void put(struct core_fixture *bed)
{
    struct bed_request request;
    assert_int_equal(core_fixture_put(bed, &request, "k", "v", 0), 0);
    core_fixture_run(bed);
    assert_int_equal(request.error, 0);
}

static void test_periodic_keeps_one_period_of_history(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.auto_compact_period_ms = 10 * MINUTE}};
    begin(&bed);
    int64_t revision_at[40];
    for (unsigned minute = 0; minute < 40; minute++) {
        revision_at[minute] = kv_revision(bed.kv);
        core_fixture_advance(&bed, MINUTE / 2);
        put(&bed);
        core_fixture_advance(&bed, MINUTE / 2);
        int64_t compacted = kv_compact_revision(bed.kv);
        if (minute < 9) {
            assert_int_equal(compacted, -1);
        } else if (minute % 10 == 5) { /* compacted each ten minutes, to the oldest sample of a minute that is kept */
            assert_int_equal(compacted, revision_at[minute < 20 ? 0 : minute / 10 * 10 - 11]);
        }
    }
    assert_int_equal(compactions(&bed), 4);
    core_fixture_close(&bed);
}

static void test_a_long_period_is_followed_by_a_compaction_each_hour(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.auto_compact_period_ms = 180 * MINUTE}};
    begin(&bed);
    static const size_t expected[] = {0, 0, 0, 1, 1, 1};
    for (unsigned hour = 0; hour < 6; hour++) {
        put(&bed);
        core_fixture_advance(&bed, 60 * MINUTE - 1000);
        assert_int_equal(compactions(&bed), hour == 0 ? 0 : expected[hour]);
        core_fixture_advance(&bed, 1000);
    }
    core_fixture_close(&bed);
}

static void test_by_revision_each_five_minutes(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.auto_compact_revisions = 5}};
    begin(&bed);
    for (unsigned i = 0; i < 20; i++) {
        put(&bed);
    }
    core_fixture_advance(&bed, 5 * MINUTE - 1000);
    assert_int_equal(kv_compact_revision(bed.kv), -1);
    core_fixture_advance(&bed, 2000);
    assert_int_equal(kv_compact_revision(bed.kv), kv_revision(bed.kv) - 5);
    core_fixture_advance(&bed, 20 * MINUTE);
    assert_int_equal(compactions(&bed), 1); /* nothing changed after that */
    core_fixture_close(&bed);
}

static void test_what_somebody_compacted_further_counts_as_done(void **state)
{
    (void)state;
    struct core_fixture bed = {.config = {.auto_compact_revisions = 5}};
    struct bed_request compact;
    begin(&bed);
    for (unsigned i = 0; i < 20; i++) {
        put(&bed);
    }
    int64_t last = kv_revision(bed.kv);
    core_fixture_compact(&bed, &compact, last);
    core_fixture_advance(&bed, 6 * MINUTE);
    assert_int_equal(compactions(&bed), 1);
    assert_int_equal(kv_compact_revision(bed.kv), last);
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_periodic_keeps_one_period_of_history),
        cmocka_unit_test(test_a_long_period_is_followed_by_a_compaction_each_hour),
        cmocka_unit_test(test_by_revision_each_five_minutes),
        cmocka_unit_test(test_what_somebody_compacted_further_counts_as_done),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
