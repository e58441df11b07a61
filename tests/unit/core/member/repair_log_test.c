/* The record of repairs and its rate limit, on a disk in memory. */
#include "core/member/marks.h"

#include "tests/support/memory_fs.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define RECORD "data/damaged/repairs.log"
#define LEAP_DAY_MS INT64_C(1709210096000) /* 2024-02-29T12:34:56Z */

struct bed {
    struct memory_fs *disk;
    struct repair_log log;
};

static int set_up(void **state)
{
    struct bed *bed = *state = mem_zalloc(sizeof *bed);
    bed->disk = memory_fs_new();
    bed->log = (struct repair_log){.fs = memory_fs_vtable(bed->disk), .data_dir = "data"};
    assert_int_equal(bed->log.fs->make_dir(bed->log.fs, "data"), 0);
    return 0;
}

static int tear_down(void **state)
{
    struct bed *bed = *state;
    memory_fs_free(bed->disk);
    free(bed);
    return 0;
}

static struct repair_record begin(struct bed *bed, enum repair_kind kind, int64_t wall_ms)
{
    struct repair_record record = repair_record_of(kind, 0xabc, wall_ms, "two\nlines");
    assert_int_equal(repair_log_begin(&bed->log, &record), 0);
    return record;
}

static void repair(struct bed *bed, enum repair_kind kind, int64_t wall_ms)
{
    struct repair_record record = begin(bed, kind, wall_ms);
    assert_int_equal(repair_log_finish(&bed->log, &record, wall_ms + 1500), 0);
}

static size_t lines(struct bed *bed)
{
    struct repair_history history;
    repair_log_read(&bed->log, &history);
    const size_t count = history.count;
    repair_history_free(&history);
    return count;
}

static void a_repair_is_read_back(void **state)
{
    struct bed *bed = *state;
    struct repair_history history;
    repair(bed, REPAIR_HASH, LEAP_DAY_MS);
    assert_true(
        bytes_has_prefix(memory_fs_get(bed->disk, RECORD), bytes_str("2024-02-29T12:34:56Z hash begun member=abc")));
    repair_log_read(&bed->log, &history);
    assert_int_equal(history.count, 2);
    const struct repair_record *last = &history.records[1];
    assert_int_equal(last->time_ms, LEAP_DAY_MS + 1000);
    assert_int_equal(last->kind, REPAIR_HASH);
    assert_int_equal(last->state, REPAIR_FINISHED);
    assert_int_equal(last->member_id, 0xabc);
    assert_int_equal(last->duration_ms, 1500);
    assert_string_equal(last->dir, "20240229T123456Z");
    assert_string_equal(last->cause, "two?lines");
    assert_null(repair_history_unfinished(&history, REPAIR_HASH));
    repair_history_free(&history);
}

static void the_limit_counts_each_repair_once_and_for_a_day(void **state)
{
    struct bed *bed = *state;
    repair(bed, REPAIR_WAL, LEAP_DAY_MS);
    repair(bed, REPAIR_WAL, LEAP_DAY_MS);
    assert_true(repair_log_allows(&bed->log, REPAIR_DATABASE, LEAP_DAY_MS));
    struct repair_record first = begin(bed, REPAIR_DATABASE, LEAP_DAY_MS);
    assert_string_equal(first.dir, "20240229T123458Z");
    assert_false(repair_log_allows(&bed->log, REPAIR_WAL, LEAP_DAY_MS));
    assert_true(repair_log_allows(&bed->log, REPAIR_DATABASE, LEAP_DAY_MS));
    struct repair_record resumed = begin(bed, REPAIR_DATABASE, LEAP_DAY_MS + 60000);
    assert_string_equal(resumed.dir, first.dir);
    assert_int_equal(repair_log_finish(&bed->log, &resumed, LEAP_DAY_MS + 60000), 0);
    assert_int_equal(lines(bed), 6);
    assert_false(repair_log_allows(&bed->log, REPAIR_DATABASE, LEAP_DAY_MS - 60000));
    assert_false(repair_log_allows(&bed->log, REPAIR_DATABASE, LEAP_DAY_MS + REPAIR_WINDOW_MS - 1));
    assert_true(repair_log_allows(&bed->log, REPAIR_DATABASE, LEAP_DAY_MS + REPAIR_WINDOW_MS));
}

static void a_corrupt_byte_costs_no_mark_and_no_later_line(void **state)
{
    struct bed *bed = *state;
    assert_int_equal(marks_note_damage(&bed->log, CORE_DAMAGE_LOST_ENTRIES, 1, LEAP_DAY_MS, "lost"), 0);
    assert_int_equal(marks_note_damage(&bed->log, CORE_DAMAGE_LOST_ENTRIES, 1, LEAP_DAY_MS, "lost"), 0);
    assert_int_equal(lines(bed), 1);
    struct shared *text = shared_copy(memory_fs_get(bed->disk, RECORD));
    for (size_t at = 0; at < text->len; at++) {
        struct marks marks;
        text->data[at] ^= 1;
        memory_fs_put(bed->disk, RECORD, shared_bytes(text));
        text->data[at] ^= 1;
        assert_int_equal(lines(bed), 0);
        repair(bed, REPAIR_WAL, LEAP_DAY_MS);
        assert_int_equal(lines(bed), 2);
        assert_int_equal(marks_read(&bed->log, &marks), 0);
        assert_true(marks_say(marks, MEMBER_LOST_ENTRIES));
    }
    shared_unref(text);
}

static void a_file_that_was_set_aside_is_never_replaced(void **state)
{
    struct bed *bed = *state;
    const struct repair_record record = begin(bed, REPAIR_DATABASE, LEAP_DAY_MS);
    char *dir;
    assert_int_equal(repair_log_make_dir(&bed->log, &record, false, &dir), 0);
    for (int i = 0; i < 2; i++) {
        memory_fs_put(bed->disk, "data/db", bytes_str(i == 0 ? "first" : "second"));
        assert_int_equal(repair_log_set_aside(&bed->log, "data", "db", dir), 0);
    }
    assert_int_equal(repair_log_set_aside(&bed->log, "data", "db", dir), 0);
    assert_true(bytes_equal(memory_fs_get(bed->disk, "data/damaged/20240229T123456Z/db"), bytes_str("first")));
    assert_true(bytes_equal(memory_fs_get(bed->disk, "data/damaged/20240229T123456Z/db.1"), bytes_str("second")));
    assert_null(memory_fs_get(bed->disk, "data/db").data);
    free(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_repair_is_read_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_limit_counts_each_repair_once_and_for_a_day, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_corrupt_byte_costs_no_mark_and_no_later_line, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_file_that_was_set_aside_is_never_replaced, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
