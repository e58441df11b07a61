/* Which WAL segments stay after checkpoints, in virtual time and on a disk in memory. */
#include "core/member/log_retention.h"

#include "base/error.h"
#include "tests/support/wal_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { MAX_WALS = 5, PER_SEGMENT = 4, MINUTE_MS = 60000, LARGE_BACKEND = 1 << 30 };

static struct {
    struct wal_fixture *f;
    struct log_jobs log;
    uint64_t now_ms, free_bytes, backend_bytes, last;
} bed;

static uint64_t now_ms(void)
{
    return bed.now_ms;
}

static uint64_t free_bytes(const struct log_jobs *log)
{
    (void)log;
    return bed.free_bytes;
}

static void done(struct log_jobs *log, struct core_job *job)
{
    (void)log;
    assert_int_equal(job->error, 0);
}

static void start(void)
{
    bed.log = (struct log_jobs){.wal = bed.f->w,
                                .fs = bed.f->config.fs,
                                .snap_dir = bed.f->config.dir,
                                .max_wals = MAX_WALS,
                                .catchup_entries = 2,
                                .retention = {.age_ms = UINT64_C(10) * MINUTE_MS,
                                              .now_ms = now_ms,
                                              .free_bytes = free_bytes,
                                              .checkpoint_index = bed.last},
                                .done = done};
}

static int set_up(void **state)
{
    wal_fixture_open(state);
    bed.f = *state;
    bed.now_ms = 1;
    bed.free_bytes = UINT64_MAX;
    bed.backend_bytes = LARGE_BACKEND;
    bed.last = 0;
    wal_fixture_create(bed.f);
    start();
    return 0;
}

static void run(struct core_job *job)
{
    struct list jobs;
    list_init(&jobs);
    if (job != NULL) {
        list_push_back(&jobs, &job->node);
    }
    assert_int_equal(log_jobs_run(&bed.log, &jobs), 0);
}

/* One segment and one checkpoint every interval_ms. */
static void write_segments(size_t count, uint64_t interval_ms)
{
    for (size_t i = 0; i < count; i++) {
        bed.now_ms += interval_ms;
        wal_fixture_fill(bed.f, bed.last + 1, bed.last + PER_SEGMENT);
        bed.last += PER_SEGMENT;
        run(&(struct core_job){.kind = CORE_CHECKPOINT,
                               .checkpoint = {.at = {bed.last, 1}, .backend_bytes = bed.backend_bytes}});
    }
}

static void idle(unsigned seconds)
{
    for (; seconds > 0; seconds--) {
        bed.now_ms += 1000;
        run(NULL);
    }
}

static size_t segments(void)
{
    return wal_segment_count(bed.f->w);
}

static void test_a_minute_of_heavy_writes_can_be_read_back(void **state)
{
    (void)state;
    struct raft_entry *entries;
    size_t count;
    write_segments(60, 1000);
    assert_int_equal(wal_read(bed.f->w, 1, bed.last, SIZE_MAX, &entries, &count, NULL), 0);
    assert_int_equal(count, bed.last);
    wal_entries_free(entries, count);
}

static void test_without_retention_max_wals_rules(void **state)
{
    (void)state;
    bed.log.retention = (struct log_retention){0};
    write_segments(20, 1000);
    assert_int_equal(segments(), MAX_WALS);
}

static void test_segments_expire_after_ten_minutes_even_without_writes(void **state)
{
    (void)state;
    write_segments(40, MINUTE_MS);
    assert_int_equal(segments(), 10 + 1);
    idle(60);
    assert_int_equal(segments(), 9 + 1);
    idle(600);
    assert_int_equal(segments(), MAX_WALS);
    assert_false(log_retention_pending(&bed.log));
}

static void test_the_log_is_at_most_half_the_backend_and_shrinks_gradually(void **state)
{
    (void)state;
    bed.backend_bytes = UINT64_C(60) * WAL_FIXTURE_SEGMENT;
    write_segments(50, 1000);
    assert_int_equal(segments(), 30);
    bed.backend_bytes = 0;
    write_segments(1, 1000);
    assert_in_range(segments(), 20, 29);
    idle(10);
    assert_int_equal(segments(), MAX_WALS);
}

static void test_extra_segments_go_when_a_copy_of_the_backend_would_not_fit(void **state)
{
    (void)state;
    write_segments(30, 1000);
    assert_int_equal(segments(), 31);
    bed.free_bytes = LARGE_BACKEND;
    idle(1);
    assert_int_equal(segments(), MAX_WALS);
}

static void test_a_full_disk_releases_extra_segments(void **state)
{
    (void)state;
    write_segments(30, 1000);
    assert_int_equal(segments(), 31);
    memory_fs_space(bed.f->m, 0);
    assert_int_equal(wal_prepare(bed.f->w), ERR_DISK_FULL);
    idle(1);
    assert_int_equal(segments(), MAX_WALS);
}

static void test_the_archiver_s_hold_outlasts_the_retention(void **state)
{
    (void)state;
    wal_hold(bed.f->w, 1, UINT64_MAX);
    write_segments(30, MINUTE_MS);
    log_retention_drop(&bed.log);
    assert_int_equal(wal_first_index(bed.f->w), 1);
    wal_hold(bed.f->w, UINT64_MAX, 0);
    log_retention_drop(&bed.log);
    assert_int_equal(segments(), MAX_WALS);
}

static void restart_with_extra_segments(void)
{
    write_segments(30, 1000);
    assert_int_equal(wal_fixture_reopen(bed.f), 0);
    start();
    idle(10);
    assert_int_equal(segments(), 31);
}

static void test_after_a_restart_only_readable_segments_are_kept(void **state)
{
    (void)state;
    restart_with_extra_segments();
    const uint64_t first = wal_first_index(bed.f->w);
    write_segments(10, 1000);
    assert_int_equal(wal_first_index(bed.f->w), first);
    assert_int_equal(segments(), 1 + 10 + 1);
}

static void test_a_restart_on_a_full_disk_releases_segments_without_a_checkpoint(void **state)
{
    (void)state;
    restart_with_extra_segments();
    bed.free_bytes = 0;
    idle(1);
    assert_int_equal(segments(), MAX_WALS);
    assert_int_equal(wal_fixture_reopen(bed.f), 0);
    assert_int_equal(bed.f->c.last_index, bed.last);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, wal_fixture_close)
    const struct CMUnitTest tests[] = {
        T(test_a_minute_of_heavy_writes_can_be_read_back),
        T(test_without_retention_max_wals_rules),
        T(test_segments_expire_after_ten_minutes_even_without_writes),
        T(test_the_log_is_at_most_half_the_backend_and_shrinks_gradually),
        T(test_extra_segments_go_when_a_copy_of_the_backend_would_not_fit),
        T(test_a_full_disk_releases_extra_segments),
        T(test_the_archiver_s_hold_outlasts_the_retention),
        T(test_after_a_restart_only_readable_segments_are_kept),
        T(test_a_restart_on_a_full_disk_releases_segments_without_a_checkpoint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
