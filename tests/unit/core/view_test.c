/* core_view: a view at a position, at most two, cut when nobody takes from it, ended with the core. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv/backend/backend_overlay.h"
#include "kv/mvcc/view.h"
#include "tests/support/core_fixture.h"

struct bed_view {
    struct core_view view;
    unsigned opened, cut, closed, worked;
    int error, reason;
    bool close_at_cut;
};

static void opened(struct core_view *view, int error)
{
    struct bed_view *v = view->owner;
    v->opened++;
    v->error = error;
    if (error != 0) {
        core_view_close(view);
    }
}

static void cut(struct core_view *view, int reason)
{
    struct bed_view *v = view->owner;
    v->cut++;
    v->reason = reason;
    if (v->close_at_cut) {
        core_view_close(view);
    }
}

static void closed(struct core_view *view)
{
    struct bed_view *v = view->owner;
    v->closed++;
}

static int open_view(struct core_fixture *bed, struct bed_view *v)
{
    bool for_client = v->view.for_client, may_be_unstored = v->view.may_be_unstored;
    v->view = (struct core_view){.opened = opened, .cut = cut, .closed = closed, .owner = v, .for_client = for_client};
    v->view.may_be_unstored = may_be_unstored;
    v->close_at_cut = true;
    return core_view_open(bed->core, &v->view, 0);
}

static int count_keys(void *arg)
{
    struct bed_view *v = arg;
    return (int)backend_count(v->view.read, BACKEND_KEY);
}

static void worked(struct core_view *view, int result)
{
    struct bed_view *v = view->owner;
    v->worked++;
    v->error = result;
}

static void setup_bed(struct core_fixture *bed)
{
    core_fixture_open(bed);
    core_fixture_ready(bed);
}

static void test_a_view_has_all_that_was_applied_and_says_where_it_is(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request put = {0};
    struct bed_view v = {0};
    setup_bed(&bed);
    assert_int_equal(core_fixture_put(&bed, &put, "a", "1", 0), 0);
    while (put.ended == 0) {
        core_fixture_turn(&bed);
    }
    assert_int_equal(open_view(&bed, &v), 0);
    core_fixture_run(&bed);
    assert_int_equal(v.opened, 1);
    assert_int_equal(v.error, 0);
    assert_int_equal(v.view.at.index, kv_applied_index(bed.kv));
    assert_int_equal(v.view.at.term, kv_stats(bed.kv).applied_term);
    assert_int_equal(v.view.revision, 2);
    assert_int_equal(v.view.compact_revision, -1);
    assert_int_equal(v.view.conf.voters.count, 1);
    assert_int_equal(v.view.conf.learners.count, 0);
    /* what comes later is not in it */
    assert_int_equal(core_fixture_put(&bed, &put, "b", "1", 0), 0);
    core_fixture_advance(&bed, 500);
    core_view_work(&v.view, count_keys, &v, worked);
    core_fixture_run(&bed);
    assert_int_equal(v.worked, 1);
    assert_int_equal(v.error, 1);
    core_view_close(&v.view);
    assert_int_equal(v.closed, 1);
    core_fixture_close(&bed);
}

static void test_a_third_view_waits_and_clients_have_one(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_view a = {0}, b = {0}, c = {0};
    setup_bed(&bed);
    a.view.for_client = b.view.for_client = true;
    assert_int_equal(open_view(&bed, &a), 0);
    assert_int_equal(open_view(&bed, &b), 0);
    core_fixture_run(&bed);
    assert_int_equal(a.opened, 1);
    assert_int_equal(b.opened, 0);
    assert_int_equal(open_view(&bed, &c), 0);
    core_fixture_run(&bed);
    assert_int_equal(c.opened, 1);
    core_view_close(&c.view);
    core_fixture_run(&bed);
    assert_int_equal(b.opened, 0);
    core_view_close(&a.view);
    core_fixture_run(&bed);
    assert_int_equal(b.opened, 1);
    core_view_close(&b.view);
    core_fixture_close(&bed);
}

static void test_a_view_without_progress_is_cut_after_thirty_seconds(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_view v = {0};
    setup_bed(&bed);
    assert_int_equal(open_view(&bed, &v), 0);
    core_fixture_advance(&bed, 20000);
    core_view_progress(&v.view);
    core_fixture_advance(&bed, 29000);
    assert_int_equal(v.cut, 0);
    core_fixture_advance(&bed, 2000);
    assert_int_equal(v.cut, 1);
    assert_int_equal(v.reason, ERR_TIMEOUT);
    assert_int_equal(v.closed, 1);
    core_fixture_close(&bed);
}

static void stall_patient_view(struct core_fixture *bed, struct bed_view *v)
{
    setup_bed(bed);
    v->view.for_client = true;
    assert_int_equal(open_view(bed, v), 0);
    v->view.patient = true;
    core_fixture_advance(bed, 100000);
    assert_int_equal(v->cut, 0);
}

static void test_a_patient_view_is_cut_when_another_waits(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_view v = {0}, next = {.view.for_client = true};
    stall_patient_view(&bed, &v);
    assert_int_equal(open_view(&bed, &next), 0);
    core_fixture_advance(&bed, 2000);
    assert_int_equal(v.cut, 1);
    assert_int_equal(next.opened, 1);
    core_view_close(&next.view);
    core_fixture_close(&bed);
}

static void test_a_patient_view_is_cut_when_the_database_grows(void **state)
{
    (void)state;
    struct core_fixture bed = {.quota_bytes = 4000000};
    struct bed_view v = {0};
    struct bed_request puts[2] = {0};
    stall_patient_view(&bed, &v);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(core_fixture_put_bytes(&bed, &puts[i], "k", 250000), 0);
        core_fixture_advance(&bed, 5000);
        assert_int_equal(v.cut, i);
    }
    core_fixture_close(&bed);
}

static void test_a_view_closed_while_a_job_has_it_ends_with_the_job(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_view opening = {0}, working = {0}, waiting = {0};
    setup_bed(&bed);
    bed.backend_held = true;
    assert_int_equal(open_view(&bed, &opening), 0);
    core_fixture_run(&bed);
    core_view_close(&opening.view);
    assert_int_equal(opening.closed, 0);
    bed.backend_held = false;
    core_fixture_run(&bed);
    assert_int_equal(opening.closed, 1);
    assert_int_equal(opening.opened, 0);
    assert_int_equal(open_view(&bed, &working), 0);
    core_fixture_run(&bed);
    bed.work_held = true;
    core_view_work(&working.view, count_keys, &working, worked);
    core_fixture_run(&bed);
    core_view_close(&working.view);
    assert_int_equal(working.closed, 0);
    bed.work_held = false;
    core_fixture_run(&bed);
    assert_int_equal(working.closed, 1);
    assert_int_equal(working.worked, 0);
    assert_int_equal(open_view(&bed, &waiting), 0);
    core_view_close(&waiting.view);
    assert_int_equal(waiting.closed, 1);
    core_fixture_close(&bed);
}

static void test_a_stop_ends_views_that_wait_and_cuts_open_ones(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_view open = {0}, waiting = {0};
    setup_bed(&bed);
    assert_int_equal(open_view(&bed, &open), 0);
    core_fixture_run(&bed);
    assert_int_equal(open_view(&bed, &waiting), 0);
    core_fixture_stop(&bed);
    assert_int_equal(open.reason, ERR_STOPPED);
    assert_int_equal(open.closed, 1);
    assert_int_equal(waiting.opened, 1);
    assert_int_equal(waiting.error, ERR_STOPPED);
    assert_int_equal(waiting.closed, 1);
    assert_true(core_stopped(bed.core));
    core_fixture_close(&bed);
}

static void assert_ok(struct core_fixture *bed, int error, const struct bed_request *request)
{
    assert_int_equal(error, 0);
    core_fixture_run(bed);
    assert_true(request->ended > 0);
    assert_int_equal(request->error, 0);
}

static void export_now(struct core_fixture *bed, struct buffer *out)
{
    struct bed_view v = {.view.may_be_unstored = true};
    assert_int_equal(open_view(bed, &v), 0);
    core_fixture_advance(bed, 2000);
    assert_int_equal(v.opened, 1);
    assert_int_equal(v.error, 0);
    assert_int_equal(v.view.at.index, kv_applied_index(bed->kv));
    core_fixture_export(v.view.read, out);
    core_view_close(&v.view);
}

static void test_a_view_on_a_full_disk_equals_the_view_after_the_commit(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request r[8] = {0};
    struct bed_hash full = {0}, stored = {0};
    struct buffer before = {0}, after = {0};
    setup_bed(&bed);
    assert_ok(&bed, core_fixture_put(&bed, &r[0], "a", "1", 0), &r[0]);
    assert_ok(&bed, core_fixture_put(&bed, &r[1], "a", "2", 0), &r[1]);
    assert_ok(&bed, core_fixture_put(&bed, &r[2], "b", "1", 0), &r[2]);
    core_fixture_advance(&bed, 500);
    bed.commits_full = true;
    assert_ok(&bed, core_fixture_put(&bed, &r[3], "c", "1", 0), &r[3]);
    assert_ok(&bed, core_fixture_grant(&bed, &r[4], 7, 600), &r[4]);
    assert_ok(&bed, core_fixture_put(&bed, &r[5], "c", "2", 7), &r[5]);
    assert_ok(&bed, core_fixture_delete(&bed, &r[6], "b"), &r[6]);
    assert_ok(&bed, core_fixture_compact(&bed, &r[7], 6), &r[7]); /* deletes stored and unstored rows */
    core_fixture_advance(&bed, 3000);
    assert_true(kv_stats(bed.kv).stored_index < kv_applied_index(bed.kv));
    export_now(&bed, &before);
    assert_int_equal(core_fixture_hash(&bed, &full, KV_HASH_KV, 0), 0);
    core_fixture_advance(&bed, 2000);
    assert_int_equal(full.ended, 1);
    assert_int_equal(full.error, 0);

    struct backend_overlay *batches = kv_unstored(bed.kv);
    bed.commits_full = false;
    size_t commits = bed.commits;
    while (bed.commits == commits) { /* one commit: the end of the alarm comes in a later one */
        core_fixture_advance(&bed, 1);
    }
    struct backend_read *view;
    assert_int_equal(backend_view_open(bed.backend, &view), 0);
    core_fixture_export(view, &after);
    assert_true(bytes_equal(buffer_bytes(&before), buffer_bytes(&after)));
    after.len = 0;
    backend_view_overlay(view, batches); /* changes nothing where the batches are committed already */
    core_fixture_export(view, &after);
    assert_true(bytes_equal(buffer_bytes(&before), buffer_bytes(&after)));
    backend_view_close(view);
    assert_int_equal(core_fixture_hash(&bed, &stored, KV_HASH_KV, 0), 0);
    core_fixture_advance(&bed, 2000);
    assert_int_equal(stored.ended, 1);
    assert_int_equal(stored.result.hash, full.result.hash);
    buffer_free(&before);
    buffer_free(&after);
    core_fixture_close(&bed);
}

static void test_a_view_that_the_backend_never_reaches_fails(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request put = {0};
    struct bed_view v = {0};
    setup_bed(&bed);
    bed.commits_full = true;
    assert_ok(&bed, core_fixture_put(&bed, &put, "a", "1", 0), &put);
    assert_int_equal(open_view(&bed, &v), 0);
    core_fixture_advance(&bed, 299000);
    assert_int_equal(v.opened, 0);
    core_fixture_advance(&bed, 3000);
    assert_int_equal(v.opened, 1);
    assert_int_equal(v.error, ERR_TIMEOUT);
    assert_int_equal(v.closed, 1);
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_view_has_all_that_was_applied_and_says_where_it_is),
        cmocka_unit_test(test_a_third_view_waits_and_clients_have_one),
        cmocka_unit_test(test_a_view_without_progress_is_cut_after_thirty_seconds),
        cmocka_unit_test(test_a_patient_view_is_cut_when_another_waits),
        cmocka_unit_test(test_a_patient_view_is_cut_when_the_database_grows),
        cmocka_unit_test(test_a_view_closed_while_a_job_has_it_ends_with_the_job),
        cmocka_unit_test(test_a_stop_ends_views_that_wait_and_cuts_open_ones),
        cmocka_unit_test(test_a_view_on_a_full_disk_equals_the_view_after_the_commit),
        cmocka_unit_test(test_a_view_that_the_backend_never_reaches_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
