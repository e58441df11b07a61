#include "base/error.h"
#include "core/backup/rebuild.h"
#include "tests/support/kv_fixture.h"
#include "tests/support/lmdb_sample.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static int fail_to_get(struct backup_target *target, const char *name, size_t max, struct buffer *out)
{
    (void)target, (void)name, (void)max, (void)out;
    return ERR_IO;
}

/* The other members are told to restore the backup's own Raft index, and take its records as they are. */
static void test_a_replay_without_entries_leaves_an_unfinished_compaction_alone(void **state)
{
    (void)state;
    struct kv_fixture bed;
    uint64_t before, after;
    kv_fixture_open(&bed, NULL);
    kv_fixture_put(&bed, "key", "old", 0);
    kv_fixture_put(&bed, "key", "new", 0);
    assert_int_equal(kv_fixture_compact(&bed, 3), 0);
    kv_fixture_commit(&bed);
    assert_int_equal(lmdb_sample_sum(bed.backend, &before), 0);

    struct backup_target target = {.ops = &(struct backup_target_ops){.get = fail_to_get}};
    const struct backup_manifest backup = {.index = bed.index, .revision = 3};
    const struct backup_segment *segments[] = {&(struct backup_segment){.first = bed.index + 1}};
    const struct backup_plan plan = {
        .backup = &backup, .segments = segments, .segment_count = 1, .allow_incomplete = true};
    struct backup_rebuild rebuild = {.store = &(struct backup_store){.target = &target}, .plan = &plan};
    assert_null(backup_rebuild(&rebuild, bed.backend, &bed.arena));
    assert_int_equal(rebuild.reached.index, backup.index);
    assert_int_equal(lmdb_sample_sum(bed.backend, &after), 0);
    assert_int_equal(after, before);
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_replay_without_entries_leaves_an_unfinished_compaction_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
