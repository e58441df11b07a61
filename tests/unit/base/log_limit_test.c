#include "base/log_divert.h"
#include "base/log_limit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the four above first */
#include <cmocka.h>

enum { DAY_MS = 24 * 3600 * 1000, MOST_IN_A_DAY = LOG_LIMIT_BURST + 24 * 60 };

static void test_a_day_of_failures_logs_a_line_a_minute_and_counts_them_all(void **state)
{
    (void)state;
    struct log_limit limit = {0};
    uint64_t lines = 0, counted = 0, failures = 0, others;
    for (uint64_t now_ms = 0; now_ms <= DAY_MS; now_ms += 100) {
        failures++;
        if (log_limit_allows(&limit, 7, now_ms, &others)) {
            lines++;
            counted += 1 + others;
        }
    }
    assert_int_equal(lines, MOST_IN_A_DAY);
    assert_int_equal(counted, failures);
}

static void test_changing_sources_cannot_fill_the_log(void **state)
{
    (void)state;
    struct log_limit limit = {0};
    uint64_t lines = 0, others;
    for (uint64_t now_ms = 0; now_ms <= DAY_MS; now_ms += 100) {
        lines += log_limit_allows(&limit, now_ms, now_ms, &others);
    }
    assert_in_range(lines, MOST_IN_A_DAY, LOG_LIMIT_SLOTS * MOST_IN_A_DAY);
}

static void test_a_source_is_a_host_and_a_cause(void **state)
{
    (void)state;
    const uint64_t source = log_source("10.0.0.1:4000", "expired at 12:00");
    assert_true(source == log_source("10.0.0.1:4001", "expired at 12:01"));
    assert_true(source != log_source("10.0.0.2:4000", "expired at 12:00"));
    assert_true(source != log_source("10.0.0.1:4000", "revoked"));
}

static size_t line_count, field_count;
static struct log_field last_field;

static void receive(enum log_level level, const char *message, const struct log_field *fields, size_t count)
{
    (void)level, (void)message;
    line_count++;
    field_count = count;
    last_field = fields[count - 1];
}

static void test_only_a_line_after_a_gap_has_the_field_others(void **state)
{
    (void)state;
    struct log_limit limit = {0};
    struct log_field fields[2] = {log_str("error", "refused")};
    log_divert(receive);
    for (int i = 0; i < LOG_LIMIT_BURST + 5; i++) {
        log_limit_write(&limit, 0, LOG_WARN, "a.c", 1, "failed", fields, 1);
    }
    assert_int_equal(line_count, LOG_LIMIT_BURST);
    assert_int_equal(field_count, 1);
    limit.slots[0].rested_ms -= LOG_LIMIT_EACH_MS;
    log_limit_write(&limit, 0, LOG_WARN, "a.c", 1, "failed", fields, 1);
    assert_string_equal(last_field.name, "others");
    assert_int_equal(last_field.number, 5);
    log_divert(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_day_of_failures_logs_a_line_a_minute_and_counts_them_all),
        cmocka_unit_test(test_changing_sources_cannot_fill_the_log),
        cmocka_unit_test(test_a_source_is_a_host_and_a_cause),
        cmocka_unit_test(test_only_a_line_after_a_gap_has_the_field_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
