/* The history file, also under failures and crashes. */
#include "base/error.h"
#include "core/member/history_file.h"
#include "tests/support/memory_fs.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct memory_fs *disk;
static const struct wal_fs *fs;

static void assert_names(const char *expected)
{
    char *names = memory_fs_names(disk, "wal");
    assert_string_equal(names, expected);
    free(names);
}

static uint64_t read_id(const char *dir)
{
    uint64_t id = 99;
    assert_int_equal(history_file_read(fs, dir, &id), 0);
    return id;
}

static void test_the_id_is_written_replaced_and_removed(void **state)
{
    (void)state;
    assert_int_equal(read_id("absent"), 0);
    assert_int_equal(history_file_write(fs, "absent", 0), 0);
    assert_int_equal(history_file_write(fs, "wal", 0xab), 0);
    assert_names("history-00000000000000ab");
    assert_int_equal(history_file_write(fs, "wal", UINT64_MAX), 0);
    assert_names("history-ffffffffffffffff");
    assert_int_equal(read_id("wal"), UINT64_MAX);
    assert_int_equal(history_file_write(fs, "wal", 0), 0);
    assert_names("");
}

static void test_other_names_are_left_alone(void **state)
{
    (void)state;
    memory_fs_put(disk, "wal/history-00000000000000ab.bak", bytes_str("x"));
    memory_fs_put(disk, "wal/history-ab", bytes_str("x"));
    assert_int_equal(read_id("wal"), 0);
    assert_int_equal(history_file_write(fs, "wal", 0), 0);
    assert_names("history-00000000000000ab.bak history-ab");
}

static void test_several_files_are_an_error_until_one_is_written(void **state)
{
    (void)state;
    uint64_t id;
    memory_fs_put(disk, "wal/history-0000000000000001", bytes_str(""));
    memory_fs_put(disk, "wal/history-0000000000000002", bytes_str(""));
    assert_int_equal(history_file_read(fs, "wal", &id), ERR_CORRUPT_DATA);
    assert_int_equal(history_file_write(fs, "wal", 3), 0);
    assert_names("history-0000000000000003");
}

static void test_a_crash_leaves_the_old_id_or_the_new_one(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 40; seed++) {
        assert_int_equal(history_file_write(fs, "wal", 1), 0);
        memory_fs_fail(disk, 1 + seed % 4, -ENOSPC, true);
        int error = history_file_write(fs, "wal", 2);
        memory_fs_fail(disk, 0, 0, false);
        memory_fs_crash(disk, seed);
        assert_int_equal(error, seed % 4 == 3 ? 0 : ERR_DISK_FULL);
        assert_in_range(read_id("wal"), error == 0 ? 2 : 1, 2);
    }
}

static int set_up(void **state)
{
    (void)state;
    disk = memory_fs_new();
    fs = memory_fs_vtable(disk);
    return fs->make_dir(fs, "wal") != 0 || fs->sync_dir(fs, ".") != 0;
}

static int tear_down(void **state)
{
    (void)state;
    memory_fs_free(disk);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_id_is_written_replaced_and_removed),
        TEST(test_other_names_are_left_alone),
        TEST(test_several_files_are_an_error_until_one_is_written),
        TEST(test_a_crash_leaves_the_old_id_or_the_new_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
