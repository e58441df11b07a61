/* A member's own measurements of large writes, in virtual time. */
#include "core/health/flood.h"

#include "core/health/vitals.h"
#include "tests/support/core_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECONDS = 70, VALUE_BYTES = 50000, QUOTA_BYTES = 80000000 };

static void put(struct core_fixture *bed, unsigned number, size_t bytes)
{
    struct bed_request request;
    char key[32];
    snprintf(key, sizeof key, "/reports/%u", number);
    assert_int_equal(core_fixture_put_bytes(bed, &request, key, bytes), 0);
    core_fixture_run(bed);
    assert_int_equal(request.error, 0);
}

/* Writes `each` large values a second from `start_s` on, to `keys` different keys. That takes about half an hour to fill
 * the quota. */
static enum flood_kind after_writes(unsigned start_s, unsigned each, unsigned keys)
{
    struct core_fixture bed = {.quota_bytes = QUOTA_BYTES};
    struct vitals *vitals = calloc(1, sizeof *vitals);
    struct arena arena = {0};
    unsigned written = 0;
    assert_non_null(vitals);
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    vitals->core = bed.core;
    vitals->env = &bed.env;
    for (unsigned second = 0; second < SECONDS; second++) {
        for (unsigned i = 0; second >= start_s && i < each; i++) {
            put(&bed, written++ % keys, VALUE_BYTES);
        }
        core_fixture_advance(&bed, 1000);
        vitals_second(vitals);
    }
    Kedgepb__Flood *flood = vitals_flood(vitals, &arena);
    assert_in_range(flood->full_in_s, 900, 2400);
    flood->writes_per_s = 1; /* the fixture counts no traffic */
    const enum flood_kind kind = flood_kind_of(flood, kv_stats(bed.kv).size_bytes, QUOTA_BYTES);
    arena_free(&arena);
    free(vitals);
    core_fixture_close(&bed);
    return kind;
}

static void test_one_large_key_a_second_is_a_flood(void **state)
{
    (void)state;
    assert_int_equal(after_writes(0, 1, SECONDS), FLOOD_BYTES);
}

static void test_overwrites_that_a_compaction_frees_are_no_flood(void **state)
{
    (void)state;
    assert_int_equal(after_writes(0, 1, 2), FLOOD_NONE);
}

static void test_a_short_import_is_no_flood(void **state)
{
    (void)state;
    assert_int_equal(after_writes(SECONDS - 10, 7, SECONDS), FLOOD_NONE);
}

/* Ten writes a second, with a sample after every `each` of them. */
static void check_rates(unsigned each, unsigned writes)
{
    struct core_fixture bed = {0};
    struct vitals *vitals = calloc(1, sizeof *vitals);
    struct arena arena = {0};
    assert_non_null(vitals);
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    vitals->core = bed.core;
    vitals->env = &bed.env;
    for (unsigned i = 0; i < writes; i++) {
        if (i % each == 0) {
            vitals_second(vitals);
        }
        put(&bed, i, 1);
        core_fixture_advance(&bed, 100);
    }
    const Kedgepb__Vitals *report = vitals_report(vitals, &arena);
    assert_float_equal(report->writes->per_s, 10, 0.3);
    assert_float_equal(report->flood->new_keys_per_s, (writes > 10 * each ? 10 : 0), 0.3);
    assert_int_equal(report->n_seconds, (writes - 1) / each * each / 10);
    assert_int_equal(report->seconds[report->n_seconds - 1]->writes, 10);
    arena_free(&arena);
    free(vitals);
    core_fixture_close(&bed);
}

static void test_rates_use_the_time_that_has_passed(void **state)
{
    (void)state;
    check_rates(10, 21);  /* soon after the start */
    check_rates(10, 129); /* just before a sample */
    check_rates(30, 340); /* the samples are late */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_large_key_a_second_is_a_flood),
        cmocka_unit_test(test_overwrites_that_a_compaction_frees_are_no_flood),
        cmocka_unit_test(test_rates_use_the_time_that_has_passed),
        cmocka_unit_test(test_a_short_import_is_no_flood),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
