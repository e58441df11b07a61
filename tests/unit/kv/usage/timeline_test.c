#include "kv/usage/timeline.h"

#include "base/error.h"
#include "base/pb/pb.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* A timeline and its rows in a store. */
struct bed {
    struct timeline timeline;
    struct backend *backend;
    bool whole_rows; /* only these are stored */
};

static bool note(struct bed *bed, int64_t time_s, uint64_t index, int64_t revision)
{
    struct timeline_change change;
    if (!timeline_note(&bed->timeline, (struct moment){time_s, index, revision, false}, time_s, index, &change)) {
        return false;
    }
    if (bed->whole_rows && bed->timeline.last_count < TIMELINE_ROW && change.gone.key.len == 0) {
        return true;
    }
    struct backend_op ops[2] = {change.put, change.gone};
    const struct backend_batch batch = {.ops = ops, .count = change.gone.key.len > 0 ? 2 : 1};
    assert_int_equal(backend_commit(bed->backend, &batch), 0);
    return true;
}

static void start_again(struct bed *bed)
{
    struct backend_read *read;
    timeline_free(&bed->timeline);
    assert_int_equal(backend_read_begin(bed->backend, &read), 0);
    assert_int_equal(timeline_load(&bed->timeline, read), 0);
    backend_read_end(read);
}

static int64_t time_of(struct bed *bed, int64_t revision)
{
    struct backend_read *read;
    assert_int_equal(backend_read_begin(bed->backend, &read), 0);
    int64_t time_s = timeline_time(&bed->timeline, read, revision);
    backend_read_end(read);
    return time_s;
}

/* -1 = not known any more. */
static int64_t revision_at(struct bed *bed, int64_t time_s)
{
    struct backend_read *read;
    struct moment moment;
    assert_int_equal(backend_read_begin(bed->backend, &read), 0);
    int error = timeline_at(&bed->timeline, read, time_s, &moment);
    backend_read_end(read);
    assert_true(error == 0 || error == ERR_ABSENT);
    return error == 0 ? moment.revision : -1;
}

static void check_a_short_one(struct bed *bed)
{
    assert_int_equal(time_of(bed, 5), 0);
    assert_int_equal(time_of(bed, 6), 1000);
    assert_int_equal(time_of(bed, 8), 1000);
    assert_int_equal(time_of(bed, 9), 1004); /* nothing was written in 1003 */
    assert_int_equal(time_of(bed, 99), 1004);
    assert_int_equal(revision_at(bed, 999), -1);
    assert_int_equal(revision_at(bed, 1000), -1); /* revision 5 may be from that second too */
    assert_int_equal(revision_at(bed, 1001), 8);
    assert_int_equal(revision_at(bed, 1004), 8);
    assert_int_equal(revision_at(bed, 1005), INT64_MAX);
}

static void test_revisions_have_times_and_times_revisions(void **state)
{
    (void)state;
    struct bed bed = {.backend = backend_open_memory()};
    assert_int_equal(time_of(&bed, 1), 0);
    assert_int_equal(revision_at(&bed, 1), -1);
    assert_true(note(&bed, 1000, 10, 5));
    assert_false(note(&bed, 1000, 11, 6));
    assert_true(note(&bed, 1003, 20, 8));
    assert_true(note(&bed, 1004, 21, 8));
    check_a_short_one(&bed);
    start_again(&bed);
    check_a_short_one(&bed);
    timeline_free(&bed.timeline);
    backend_close(bed.backend);
}

static void test_a_week_of_seconds_stays(void **state)
{
    (void)state;
    struct bed bed = {.backend = backend_open_memory(), .whole_rows = true};
    const int64_t seconds = (int64_t)TIMELINE_ROW * (TIMELINE_ROWS + 5);
    for (int64_t i = 0; i < seconds; i++) {
        assert_true(note(&bed, 5000 + i, 100 + (uint64_t)i * 3, 1 + i * 2));
        if (i % (TIMELINE_ROW * 1000) == TIMELINE_ROW * 1000 - 1) {
            start_again(&bed);
        }
    }
    start_again(&bed);
    assert_int_equal(bed.timeline.count, TIMELINE_ROWS);
    assert_int_equal(time_of(&bed, 2), 0);
    assert_int_equal(revision_at(&bed, 5000), -1);
    for (int64_t i = seconds - 7 * 24 * 3600; i < seconds; i += 997) {
        assert_int_equal(time_of(&bed, 2 + i * 2), 5000 + i);
        assert_int_equal(revision_at(&bed, 5000 + i), 1 + i * 2);
    }
    struct backend_read *read;
    assert_int_equal(backend_read_begin(bed.backend, &read), 0);
    assert_int_equal(backend_count(read, BACKEND_KEDGE), TIMELINE_ROWS);
    backend_read_end(read);
    timeline_free(&bed.timeline);
    backend_close(bed.backend);
}

static void test_a_clock_that_is_set_back(void **state)
{
    (void)state;
    struct bed bed = {.backend = backend_open_memory()};
    assert_true(note(&bed, 1000, 10, 10));
    assert_true(note(&bed, 1010, 20, 20));
    assert_false(note(&bed, 1005, 30, 30)); /* it stands still */
    assert_true(note(&bed, 1011, 40, 40));
    assert_int_equal(time_of(&bed, 35), 1010);
    assert_true(note(&bed, 999999, 50, 50)); /* it was wrong, and is right again */
    assert_true(note(&bed, 1012, 60, 60));
    assert_true(note(&bed, 1013, 70, 70));
    start_again(&bed);
    assert_int_equal(time_of(&bed, 55), 999999);
    assert_int_equal(time_of(&bed, 65), 1012);
    assert_int_equal(revision_at(&bed, 1011), 40);
    assert_int_equal(revision_at(&bed, 1013), 70);
    assert_int_equal(revision_at(&bed, 1014), INT64_MAX);
    timeline_free(&bed.timeline);
    backend_close(bed.backend);
}

static void test_what_is_not_understood_is_passed_over(void **state)
{
    (void)state;
    struct bed bed = {.backend = backend_open_memory()};
    struct backend_op ops[] = {{BACKEND_PUT, BACKEND_KEDGE, bytes_str("time-of-a-later-release"), bytes_str("?")},
                               {BACKEND_PUT, BACKEND_KEDGE, bytes_str("time12345678"), bytes_str("\xff")},
                               {BACKEND_PUT, BACKEND_KEDGE, bytes_str("zzz"), bytes_str("")}};
    assert_int_equal(backend_commit(bed.backend, &(struct backend_batch){.ops = ops, .count = 3}), 0);
    start_again(&bed);
    assert_int_equal(bed.timeline.count, 0);
    assert_true(note(&bed, 1000, 10, 10));
    start_again(&bed);
    assert_int_equal(time_of(&bed, 11), 1000);
    timeline_free(&bed.timeline);
    backend_close(bed.backend);
}

static void test_the_state_machine_keeps_one(void **state)
{
    (void)state;
    struct kv_fixture bed = {0};
    struct moment moment;
    kv_fixture_open(&bed, &(struct kv_config){0});
    bed.wall_s = 5000;
    kv_fixture_put(&bed, "a", "1", 0); /* 2 */
    kv_fixture_put(&bed, "a", "2", 0);
    bed.wall_s = 5007;
    kv_fixture_put(&bed, "a", "3", 0); /* 4 */
    for (int i = 0; i < 2; i++) {
        assert_int_equal(kv_time_of(bed.kv, 3), 5000);
        assert_int_equal(kv_time_of(bed.kv, 4), 5007);
        assert_int_equal(kv_moment_at(bed.kv, 5001, &moment), 0);
        assert_int_equal(moment.revision, 3);
        assert_int_equal(moment.index, bed.index - 1);
        kv_fixture_commit(&bed);
        kv_fixture_crash(&bed, 0);
    }
    kv_fixture_close(&bed);
}

/* proposed_s 0: as etcd proposes it. */
static void put_proposed_at(struct kv_fixture *bed, int64_t proposed_s)
{
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    int error;
    put.key = (ProtobufCBinaryData){1, (uint8_t *)"k"};
    header.time = proposed_s;
    request.header = &header;
    request.put = &put;
    kv_fixture_entry(bed, KV_ENTRY_NORMAL, pb_pack(&request.base, &bed->arena), &error);
    assert_int_equal(error, 0);
}

static void test_a_member_that_catches_up_records_the_times_of_the_proposals(void **state)
{
    (void)state;
    struct kv_fixture bed = {0};
    kv_fixture_open(&bed, &(struct kv_config){0});
    bed.wall_s = 9000;
    bed.late = true;
    for (int64_t i = 0; i < 3 * TIMELINE_ROW; i++) { /* several records, of which the backend has none yet */
        put_proposed_at(&bed, 5000 + i);
    }
    for (int64_t i = 0; i < 3 * TIMELINE_ROW; i++) {
        assert_int_equal(kv_time_of(bed.kv, 2 + i), 5000 + i);
    }
    kv_fixture_close(&bed);
}

static void test_a_wrong_clock_of_the_proposer_does_not_disorder_the_times(void **state)
{
    (void)state;
    struct kv_fixture bed = {0};
    kv_fixture_open(&bed, &(struct kv_config){0});
    bed.wall_s = 5000;
    put_proposed_at(&bed, 999999); /* 2 */
    kv_fixture_commit(&bed);
    kv_fixture_crash(&bed, 0);
    bed.wall_s = 5002;
    put_proposed_at(&bed, 10);
    put_proposed_at(&bed, 5001); /* 4 */
    assert_int_equal(kv_time_of(bed.kv, 2), 5000);
    assert_int_equal(kv_time_of(bed.kv, 3), 5000);
    assert_int_equal(kv_time_of(bed.kv, 4), 5001);
    kv_fixture_close(&bed);
}

static void test_a_write_without_a_time_that_is_applied_late_has_no_time(void **state)
{
    (void)state;
    struct kv_fixture bed = {0};
    struct moment moment;
    kv_fixture_open(&bed, &(struct kv_config){0});
    bed.wall_s = 5000;
    put_proposed_at(&bed, 0); /* 2 */
    bed.wall_s = 5100;
    bed.late = true;
    put_proposed_at(&bed, 0);
    bed.wall_s = 5101;
    bed.late = false;
    put_proposed_at(&bed, 0); /* 4 */
    for (int i = 0; i < 2; i++) {
        assert_int_equal(kv_time_of(bed.kv, 2), 5000);
        assert_int_equal(kv_time_of(bed.kv, 3), 0);
        assert_int_equal(kv_time_of(bed.kv, 4), 5101);
        assert_int_equal(kv_moment_at(bed.kv, 5050, &moment), 0);
        assert_true(moment.late);
        assert_int_equal(kv_moment_at(bed.kv, 5101, &moment), 0);
        assert_false(moment.late);
        assert_int_equal(moment.revision, 3);
        kv_fixture_commit(&bed);
        kv_fixture_crash(&bed, 0);
    }
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_revisions_have_times_and_times_revisions),
        cmocka_unit_test(test_a_week_of_seconds_stays),
        cmocka_unit_test(test_a_clock_that_is_set_back),
        cmocka_unit_test(test_what_is_not_understood_is_passed_over),
        cmocka_unit_test(test_the_state_machine_keeps_one),
        cmocka_unit_test(test_a_member_that_catches_up_records_the_times_of_the_proposals),
        cmocka_unit_test(test_a_wrong_clock_of_the_proposer_does_not_disorder_the_times),
        cmocka_unit_test(test_a_write_without_a_time_that_is_applied_late_has_no_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
