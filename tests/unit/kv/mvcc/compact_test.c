/* What a compaction leaves to be done in the store. */
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* Puts so many keys and compacts all that they had before: is the store to be repacked then? */
static bool repacked_after(struct kv_fixture *bed, unsigned keys)
{
    for (unsigned i = 0; i < keys; i++) {
        char key[16];
        snprintf(key, sizeof key, "%u", i);
        kv_fixture_put(bed, key, "", 0);
        kv_fixture_forget(bed);
    }
    assert_int_equal(kv_fixture_compact(bed, kv_revision(bed->kv)), 0);
    kv_fixture_compact_run(bed);
    return kv_repack_wanted(bed->kv);
}

static void test_a_small_backend_is_repacked_whenever_a_row_went(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    assert_false(repacked_after(&bed, 1000));
    assert_true(repacked_after(&bed, 1));
    assert_false(kv_repack_wanted(bed.kv));
    kv_fixture_close(&bed);
}

static void test_a_large_backend_is_not_read_for_a_few_rows_but_when_they_add_up(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    assert_false(repacked_after(&bed, 32000));
    for (int round = 0; round < 2; round++) {
        assert_false(repacked_after(&bed, 400));
        assert_false(repacked_after(&bed, 400));
        assert_true(repacked_after(&bed, 400));
    }
    kv_fixture_close(&bed);
}

static void test_records_are_deleted_in_revision_order_also_without_a_hash_job(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    for (int i = 0; i < 6; i++) {
        kv_fixture_put(&bed, i % 2 == 0 ? "a" : "b", "", 0);
    }
    assert_int_equal(kv_fixture_compact(&bed, kv_revision(bed.kv)), 0);
    kv_fixture_commit(&bed);
    assert_int_equal(kv_compact_step(bed.kv, KV_BUDGET), KV_MORE);
    kv_compact_hashed(bed.kv, false, 0);
    assert_int_equal(kv_compact_step(bed.kv, KV_BUDGET), KV_DONE);
    struct backend_batch batch;
    assert_true(kv_batch_close(bed.kv, &batch));
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(get_be64(batch.ops[i].key.data), 2 + i);
    }
    kv_batch_done(bed.kv, backend_commit(bed.backend, &batch));
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_small_backend_is_repacked_whenever_a_row_went),
        cmocka_unit_test(test_a_large_backend_is_not_read_for_a_few_rows_but_when_they_add_up),
        cmocka_unit_test(test_records_are_deleted_in_revision_order_also_without_a_hash_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
