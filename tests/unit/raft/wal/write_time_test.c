/* The time of the last client write survives whatever keeps the entries, and is unknown whenever it could be too early. */
#include "raft/wal/wal_salvage.h"
#include "tests/support/wal_fixture.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define WRITE_MS INT64_C(1800000000123)

static uint64_t voter = 1;
static const struct raft_conf_state conf = {.voters = {.ids = &voter, .count = 1}};

static void save(struct wal_fixture *f, uint64_t index, int64_t write_ms)
{
    wal_set_write_time(f->w, write_ms);
    assert_int_equal(wal_test_save(f->w, index, 1, "entry"), 0);
    assert_int_equal(wal_sync(f->w), 0);
}

static void begin(struct wal_fixture *f)
{
    wal_fixture_create(f);
    wal_fixture_fill(f, 1, 2);
    save(f, 3, WRITE_MS);
}

static int64_t after_a_crash(struct wal_fixture *f)
{
    wal_fixture_abandon(f);
    assert_int_equal(wal_fixture_reopen(f), 0);
    return wal_write_time(f->w);
}

static void test_it_is_saved_with_the_entries_and_kept_by_a_vote(void **state)
{
    struct wal_fixture *f = *state;
    begin(f);
    assert_int_equal(after_a_crash(f), WRITE_MS);
    wal_fixture_save_state(f, 5, 1, 3);
    assert_int_equal(wal_sync(f->w), 0);
    assert_int_equal(after_a_crash(f), WRITE_MS);
}

static void test_an_entry_of_an_older_release_makes_it_unknown(void **state)
{
    struct wal_fixture *f = *state;
    begin(f);
    save(f, 4, 0);
    assert_int_equal(after_a_crash(f), 0);
}

static void test_a_received_snapshot_records_it(void **state)
{
    struct wal_fixture *f = *state;
    begin(f);
    wal_set_write_time(f->w, WRITE_MS + 1);
    assert_int_equal(wal_save_snapshot(f->w, (struct raft_position){9, 1}, &conf), 0);
    assert_int_equal(after_a_crash(f), WRITE_MS + 1);
}

static int64_t after_a_rebase(struct wal_fixture *f, uint64_t index)
{
    struct wal_salvage salvage;
    wal_fixture_abandon(f);
    assert_int_equal(wal_salvage(&f->config, &salvage, NULL), 0);
    assert_int_equal(salvage.write_ms, WRITE_MS);
    assert_int_equal(
        wal_rebase(&salvage, &(struct wal_rebase){.at = {index, 1}, .conf = &conf, .damaged_dir = "damaged/now"}, NULL),
        0);
    wal_salvage_free(&salvage);
    assert_int_equal(wal_fixture_reopen(f), 0);
    return wal_write_time(f->w);
}

static void test_a_rebase_keeps_it_unless_the_database_is_ahead(void **state)
{
    struct wal_fixture *f = *state;
    begin(f);
    assert_int_equal(after_a_rebase(f, 2), WRITE_MS);
    assert_int_equal(after_a_rebase(f, 9), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, wal_fixture_open, wal_fixture_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_it_is_saved_with_the_entries_and_kept_by_a_vote),
        TEST(test_an_entry_of_an_older_release_makes_it_unknown),
        TEST(test_a_received_snapshot_records_it),
        TEST(test_a_rebase_keeps_it_unless_the_database_is_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
