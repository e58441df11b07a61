/* Which backups stay. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/random.h"
#include "snapshot/backup/backup_policy.h"

#define HOUR 3600
#define DAY 86400
#define MONDAY (INT64_C(20780) * DAY) /* 2026-11-23 */

static struct backup_policy parse(const char *text)
{
    struct arena arena = {0};
    struct backup_policy keep;
    const char *error = backup_policy_parse(&arena, text, &keep);
    if (error != NULL) {
        fail_msg("%s: %s", text, error);
    }
    arena_free(&arena);
    return keep;
}

/* What is kept, as "1" and "0", newest first. */
static void expect(const char *policy, const struct backup_age *given, size_t count, const char *kept)
{
    struct backup_policy keep = parse(policy);
    struct backup_age items[64];
    char text[65] = "";
    memcpy(items, given, count * sizeof *given);
    backup_policy_choose(&keep, items, count);
    for (size_t i = 0; i < count; i++) {
        text[i] = items[i].keep ? '1' : '0';
    }
    assert_string_equal(text, kept);
}

static void test_a_count_keeps_the_last_ones(void **state)
{
    (void)state;
    const struct backup_age items[] = {{.time_s = 400, .good = true},
                                       {.time_s = 300, .good = true},
                                       {.time_s = 200, .good = true},
                                       {.time_s = 100, .good = true}};
    expect("2", items, 4, "1100");
    expect("last=3", items, 4, "1110");
    expect("9", items, 4, "1111");
    expect("", items, 4, "1111");
    expect("all", items, 4, "1111");
}

static void test_classes_keep_the_last_of_each_period(void **state)
{
    (void)state;
    const struct backup_age items[] = {
        {.time_s = MONDAY + 12 * HOUR + 1800, .good = true},
        {.time_s = MONDAY + 12 * HOUR, .good = true},
        {.time_s = MONDAY + 11 * HOUR, .good = true},
        {.time_s = MONDAY, .good = true},
        {.time_s = MONDAY - 1, .good = true}, /* Sunday: another week */
        {.time_s = MONDAY - DAY, .good = true},
        {.time_s = MONDAY - 8 * DAY, .good = true},
    };
    expect("hourly=2", items, 7, "1010000");
    expect("daily=2", items, 7, "1000100");
    expect("weekly=3", items, 7, "1000101");
    expect("hourly=1,daily=3", items, 7, "1000101");
    expect("monthly=5", items, 7, "1000000");
    expect("yearly=2,last=2", items, 7, "1100000");
}

static void test_the_last_good_one_is_never_given_up(void **state)
{
    (void)state;
    const struct backup_age items[] = {{.time_s = 500, .good = false},
                                       {.time_s = 400, .good = false},
                                       {.time_s = 300, .good = true},
                                       {.time_s = 200, .good = false},
                                       {.time_s = 100, .good = true}};
    expect("1", items, 5, "11100");
    expect("hourly=0,last=1", items, 5, "11100");
    const struct backup_age bad[] = {{.time_s = 500, .good = false}, {.time_s = 400, .good = false}};
    expect("1", bad, 2, "11");
}

static void test_any_policy_keeps_the_newest_good_one_and_no_more_than_it_says(void **state)
{
    (void)state;
    struct random random;
    random_seed(&random, 7);
    for (int round = 0; round < 2000; round++) {
        struct backup_policy keep = {0};
        struct backup_age items[40];
        size_t count = random_below(&random, 40), good = 0, kept = 0, allowed = 1;
        for (int i = 0; i < BACKUP_CLASSES; i++) {
            keep.count[i] = (uint32_t)random_below(&random, 4);
            allowed += keep.count[i];
        }
        int64_t at = MONDAY;
        for (size_t i = 0; i < count; i++) {
            at -= (int64_t)random_below(&random, 2 * DAY);
            items[i] = (struct backup_age){.time_s = at, .good = random_below(&random, 4) != 0};
        }
        backup_policy_choose(&keep, items, count);
        for (size_t i = 0; i < count; i++) {
            if (items[i].good && good++ == 0) {
                assert_true(items[i].keep);
            }
            kept += items[i].good && items[i].keep;
        }
        assert_true(kept <= allowed);
    }
}

static void test_the_wal_is_kept_from_the_last_good_backup_before_its_limit(void **state)
{
    (void)state;
    static const struct {
        const char *policy, *kept;
    } cases[] = {{"9", "111111"},          {"9,wal=1d", "110000"}, {"wal=25h,9", "111100"},
                 {"all,wal=3d", "111100"}, {"2,wal=7d", "110000"}, {"9,wal=30d", "111111"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct backup_policy keep = parse(cases[i].policy);
        struct backup_age items[6];
        char kept[7] = "";
        for (int64_t k = 0; k < 6; k++) {
            items[k] = (struct backup_age){.time_s = MONDAY - k * DAY, .good = k != 2};
        }
        backup_policy_choose(&keep, items, 6);
        for (size_t k = 0; k < 6; k++) {
            kept[k] = items[k].keep_wal ? '1' : '0';
        }
        assert_string_equal(kept, cases[i].kept);
    }
}

static void test_what_makes_no_sense_is_refused(void **state)
{
    (void)state;
    static const char *const bad[] = {"0",
                                      "-1",
                                      "seven",
                                      "hourly",
                                      "hourly=",
                                      "hourly=x",
                                      "minutely=3",
                                      "3,",
                                      "=3",
                                      "daily=0,weekly=0",
                                      "99999999999",
                                      "wal=7d",
                                      "3,wal=",
                                      "3,wal=d",
                                      "3,wal=7",
                                      "3,wal=0d",
                                      "3,wal=-1h",
                                      "3,wal=1ms",
                                      "3,wal=99999999999999999d",
                                      "all,wal=1d,3"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        struct arena arena = {0};
        struct backup_policy keep;
        if (backup_policy_parse(&arena, bad[i], &keep) == NULL) {
            fail_msg("%s was taken", bad[i]);
        }
        arena_free(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_count_keeps_the_last_ones),
        cmocka_unit_test(test_classes_keep_the_last_of_each_period),
        cmocka_unit_test(test_the_last_good_one_is_never_given_up),
        cmocka_unit_test(test_any_policy_keeps_the_newest_good_one_and_no_more_than_it_says),
        cmocka_unit_test(test_the_wal_is_kept_from_the_last_good_backup_before_its_limit),
        cmocka_unit_test(test_what_makes_no_sense_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
