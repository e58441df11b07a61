/* Which times a manifest records for the history in its snapshot. */
#include "core/backup/agent_impl.h"

#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { START_S = 1800000000 };

/* Makes one revision in each of 50 seconds, then describes a snapshot that is compacted at this revision. */
static struct backup_manifest describe_writes(struct kv_fixture *bed, int64_t compact_revision)
{
    struct backup_manifest manifest = {0};
    for (bed->wall_s = START_S; bed->wall_s < START_S + 50; bed->wall_s++) {
        kv_fixture_put(bed, "k", "v", 0);
    }
    const struct core_view view = {.revision = kv_stats(bed->kv).revision, .compact_revision = compact_revision};
    describe_view(&manifest, bed->kv, &view, (struct backup_point){.revision = view.revision, .time_s = bed->wall_s},
                  bed->wall_s);
    return manifest;
}

static void test_the_times_start_at_the_compaction(void **state)
{
    (void)state;
    struct kv_fixture bed = {0};
    kv_fixture_open(&bed, &(struct kv_config){0});
    const struct backup_manifest manifest = describe_writes(&bed, 21);
    assert_int_equal(backup_manifest_since_s(&manifest), START_S + 20);
    assert_int_equal(backup_manifest_revision_at(&manifest, START_S + 20, NULL), 21);
    kv_fixture_close(&bed);
}

/* The timeline forgets writes after seven days, and never knew those that came in a snapshot. */
static void test_history_from_before_the_timeline_leaves_the_later_times(void **state)
{
    (void)state;
    struct kv_fixture bed = {0};
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "k", "without a time", 0);
    assert_int_equal(kv_time_of(bed.kv, 2), 0);
    const struct backup_manifest manifest = describe_writes(&bed, 0);
    assert_int_equal(backup_manifest_since_s(&manifest), START_S + 1);
    for (int64_t i = 1; i <= 50; i++) {
        assert_int_equal(backup_manifest_revision_at(&manifest, START_S + i, NULL), 2 + i);
    }
    kv_fixture_close(&bed);
}

static void test_an_empty_timeline_gives_no_times(void **state)
{
    (void)state;
    struct kv_fixture bed = {0};
    struct backup_manifest manifest = {0};
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "k", "without a time", 0);
    describe_view(&manifest, bed.kv, &(struct core_view){.revision = 2}, (struct backup_point){0}, START_S);
    assert_string_equal(manifest.moments, "");
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_times_start_at_the_compaction),
        cmocka_unit_test(test_history_from_before_the_timeline_leaves_the_later_times),
        cmocka_unit_test(test_an_empty_timeline_gives_no_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
