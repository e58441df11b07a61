/* When a save is reported: never before the sync that makes it durable. On a disk in memory, of which any call fails. */
#include "core/member/log_jobs.h"

#include "base/error.h"
#include "tests/support/wal_fixture.h"
#include <errno.h>
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SAVES = 12 };

struct bed {
    struct log_jobs log;
    struct core_job jobs[SAVES];
    struct raft_entry entries[SAVES];
    uint64_t reported; /* the last entry */
    int troubles;
    char story[256];
};

static void record_event(struct log_jobs *log, const char *what)
{
    struct bed *bed = container_of(log, struct bed, log);
    size_t len = strlen(bed->story);
    snprintf(bed->story + len, sizeof bed->story - len, "%s%s", len == 0 ? "" : " ", what);
}

static void done(struct log_jobs *log, struct core_job *job)
{
    struct bed *bed = container_of(log, struct bed, log);
    char text[32];
    snprintf(text, sizeof text, job->error == 0 ? "%" PRIu64 : "%" PRIu64 "!", job->save.entries[0].index);
    record_event(log, text);
    if (job->error == 0) {
        assert_int_equal(job->save.entries[0].index, bed->reported + 1);
        bed->reported++;
    }
}

static void trouble(struct log_jobs *log, const char *what, const char *reason, bool fatal)
{
    (void)what;
    (void)reason;
    container_of(log, struct bed, log)->troubles += fatal;
}

static void working(struct log_jobs *log, enum log_work work, bool begins)
{
    if (work == LOG_SYNCING) {
        record_event(log, begins ? "sync" : "synced");
    }
}

static void bed_open(struct bed *bed, struct wal_fixture *f)
{
    *bed = (struct bed){.log = {.wal = f->w, .done = done, .trouble = trouble, .working = working}};
    for (size_t i = 0; i < SAVES; i++) {
        bed->entries[i] = wal_test_entry(i + 1, 1, "an entry of some length, so that segments end");
        bed->jobs[i] =
            (struct core_job){.kind = CORE_SAVE, .save = {.entries = &bed->entries[i], .count = 1, .must_sync = true}};
    }
}

static void bed_close(struct bed *bed)
{
    for (size_t i = 0; i < SAVES; i++) {
        shared_unref(bed->entries[i].data);
    }
}

static int run(struct bed *bed, size_t from, size_t to)
{
    struct list jobs;
    list_init(&jobs);
    for (size_t i = from; i < to; i++) {
        list_push_back(&jobs, &bed->jobs[i].node);
    }
    return log_jobs_run(&bed->log, &jobs);
}

static void test_saves_that_wait_share_a_sync_and_are_reported_behind_it(void **state)
{
    struct wal_fixture *f = *state;
    struct bed bed;
    wal_fixture_create(f);
    bed_open(&bed, f);
    assert_int_equal(run(&bed, 0, 3), 0);
    assert_string_equal(bed.story, "sync synced 1 2 3");
    bed_close(&bed);
}

static void test_what_was_reported_survives_a_power_loss_at_any_call(void **state)
{
    (void)state;
    bool happened = true;
    for (uint64_t call = 1; happened; call++) {
        struct bed bed;
        void *own;
        wal_fixture_open(&own);
        struct wal_fixture *f = own;
        wal_fixture_create(f);
        bed_open(&bed, f);
        memory_fs_fail(f->m, call, -EIO, true);
        int error = 0;
        for (size_t i = 0; i < SAVES && error == 0; i += 2) {
            error = run(&bed, i, i + 2);
        }
        happened = error != 0;
        assert_int_equal(bed.troubles, happened);
        memory_fs_crash(f->m, call);
        memory_fs_fail(f->m, 0, 0, false);
        wal_fixture_abandon(f);
        assert_int_equal(wal_fixture_reopen(f), 0);
        assert_in_range(f->c.last_index, bed.reported, SAVES);
        bed_close(&bed);
        wal_fixture_close(&own);
    }
}

static void test_who_gives_up_refuses_a_save_without_room_and_all_behind_it(void **state)
{
    struct wal_fixture *f = *state;
    struct bed bed;
    f->config.segment_bytes = 1024;
    wal_fixture_create(f);
    bed_open(&bed, f);
    assert_int_equal(run(&bed, 0, 1), 0);
    memory_fs_space(f->m, 0);
    size_t next = 1;
    int error = 0;
    while (next < SAVES && (error = run(&bed, next, next + 1)) == 0) {
        next++;
    }
    assert_int_equal(error, ERR_DISK_FULL);
    assert_int_equal(bed.reported, next);
    bed.log.giving_up = true;
    bed.story[0] = '\0';
    assert_int_equal(run(&bed, next, next + 1), 0);
    memory_fs_space(f->m, UINT64_MAX);
    assert_int_equal(run(&bed, next + 1, next + 2), 0);
    char expected[64];
    snprintf(expected, sizeof expected, "%zu! %zu!", next + 1, next + 2);
    assert_string_equal(bed.story, expected);
    bed_close(&bed);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, wal_fixture_open, wal_fixture_close)
    const struct CMUnitTest tests[] = {
        T(test_saves_that_wait_share_a_sync_and_are_reported_behind_it),
        cmocka_unit_test(test_what_was_reported_survives_a_power_loss_at_any_call),
        T(test_who_gives_up_refuses_a_save_without_room_and_all_behind_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
