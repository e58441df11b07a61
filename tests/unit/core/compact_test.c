/* How a compaction shares the backend with new writes. */
#include "tests/support/core_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define VERSIONS 10000
#define VALUE_BYTES 2100
#define MOST_DELETES_AHEAD 7000 /* three batches */

/* Runs the next store job, and returns the number of records that it deleted. *late is set if it stored a new record. */
static size_t run_backend_job(struct core_fixture *bed, bool *late)
{
    assert_false(list_empty(&bed->backend_jobs));
    const struct core_job *job = list_first(&bed->backend_jobs, struct core_job, node);
    size_t deletes = 0;
    for (size_t i = 0; job->kind == CORE_COMMIT && i < job->commit.count; i++) {
        const struct backend_op *op = &job->commit.ops[i];
        deletes += op->table == BACKEND_KEY && op->kind == BACKEND_DELETE;
        *late |= op->table == BACKEND_KEY && op->kind == BACKEND_PUT;
    }
    core_fixture_one(bed, &bed->backend_jobs);
    core_fixture_advance(bed, 100);
    return deletes;
}

/* Deleting a large value may wait for the disk, and the member stops applying entries when too many wait for a commit. */
static void test_a_put_waits_for_only_a_few_deletes_of_a_compaction(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request request, compaction;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    for (unsigned i = 0; i < VERSIONS; i++) {
        assert_int_equal(core_fixture_put_bytes(&bed, &request, "k", VALUE_BYTES), 0);
        core_fixture_run(&bed);
    }
    core_fixture_advance(&bed, 1000);
    const int64_t revision = kv_revision(bed.kv);
    bed.backend_held = true;
    assert_int_equal(core_fixture_compact(&bed, &compaction, revision), 0);
    core_fixture_advance(&bed, 100);

    bool late = false;
    while (run_backend_job(&bed, &late) == 0) {
    }
    assert_int_equal(core_fixture_put(&bed, &request, "late", "v", 0), 0);
    assert_in_range(core_fixture_advance(&bed, 1000), 0, 100); /* the waiting compaction does not spin */
    size_t ahead = 0;
    while (!late) {
        ahead += run_backend_job(&bed, &late);
    }
    assert_in_range(ahead, 1, MOST_DELETES_AHEAD);

    bed.backend_held = false;
    core_fixture_advance(&bed, 1000);
    assert_true(kv_compact_finished(bed.kv, revision));
    assert_int_equal(kv_compact_rows(bed.kv), VERSIONS - 1);
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_put_waits_for_only_a_few_deletes_of_a_compaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
