/* LMDB's write of a meta page fails, in all the ways that a disk and LMDB's own repair leave something behind: the
 * store opens again with what was committed, and goes on. And the write of another page is cut short. LMDB writes through this
 * file's pwrite. */
#include "base/error.h"
#include "base/log.h"
#include "kv/backend/backend.h"
#include "kv/backend/lmdb/lmdb_check.h"
#include "tests/support/lmdb_fixture.h"
#include "tests/support/lmdb_sample.h"
#include "tests/support/test_file.h"
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cmocka.h>

enum { META_MOST = 152, MAP_BYTES = 64 << 20 };

/* What the next write of a meta page does. */
static enum { WORKS, FAILS_AND_WRITES, FAILS_BEFORE, CUT_SHORT } next_meta;
static bool repair_fails; /* the write that follows, with which LMDB puts the page's number back */
static bool repairing;
static bool pages_cut_short; /* each write of other pages */

ssize_t write_at(int fd, const void *data, size_t len, off_t at) __asm__("pwrite");

ssize_t write_at(int fd, const void *data, size_t len, off_t at)
{
    size_t count = len;
    bool meta = len < META_MOST, failing = false;
    if (!meta && pages_cut_short) {
        return syscall(SYS_pwrite64, fd, data, len / 2, at);
    }
    if (meta && next_meta != WORKS && (fcntl(fd, F_GETFL) & O_DSYNC) != 0) {
        count = next_meta == FAILS_AND_WRITES ? len : next_meta == CUT_SHORT ? len / 2 : 0;
        failing = repairing = true;
        next_meta = WORKS;
    } else if (meta && repairing) {
        failing = repair_fails;
        repairing = false;
        count = failing ? 0 : len;
    }
    ssize_t done = count == 0 ? 0 : syscall(SYS_pwrite64, fd, data, count, at);
    if (failing && count != len / 2) {
        errno = EIO;
        return -1;
    }
    return done;
}

/* Pages that lie side by side. */
ssize_t write_many(int fd, const struct iovec *pages, int count) __asm__("writev");

ssize_t write_many(int fd, const struct iovec *pages, int count)
{
    return syscall(SYS_writev, fd, pages, pages_cut_short ? count / 2 : count);
}

static int setup(void **state)
{
    lmdb_fixture_setup(state);
    lmdb_sample_create(((struct lmdb_fixture *)*state)->path);
    return 0;
}

static int teardown(void **state)
{
    next_meta = WORKS;
    repair_fails = repairing = pages_cut_short = false;
    return lmdb_fixture_teardown(state);
}

static int put(struct backend *b, uint64_t number)
{
    uint8_t key[17] = {[8] = '_'}, value[300];
    put_be64(key, 1000000 + number);
    memset(value, (int)number, sizeof value);
    struct backend_op op = {.kind = BACKEND_PUT,
                            .table = BACKEND_KEY,
                            .key = bytes_of(key, sizeof key),
                            .value = bytes_of(value, sizeof value)};
    const struct backend_batch batch = {.ops = &op, .count = 1, .index = 100 + number, .term = 2};
    return backend_commit(b, &batch);
}

static uint64_t rows(struct backend *b)
{
    uint64_t sum;
    struct backend_read *r;
    assert_int_equal(lmdb_sample_sum(b, &sum), 0);
    assert_int_equal(backend_read_begin(b, &r), 0);
    uint64_t count = backend_count(r, BACKEND_KEY);
    backend_read_end(r);
    return count;
}

/* Fails the commit of row 1 and opens the store again, `more` commits after the one that the image ends with. */
static void fail_once(struct lmdb_fixture *f, int how, bool repair, uint64_t more)
{
    struct backend *b = lmdb_fixture_open(f, MAP_BYTES);
    uint64_t before = rows(b);
    for (uint64_t i = 0; i < more; i++) {
        assert_int_equal(put(b, 10 + i), 0);
    }
    next_meta = how;
    repair_fails = !repair;
    assert_int_equal(put(b, 1), ERR_IO);
    assert_int_equal(next_meta, WORKS);
    assert_int_equal(put(b, 2), ERR_IO); /* for good */
    backend_close(b);
    b = lmdb_fixture_open(f, MAP_BYTES);
    uint64_t after = rows(b) - before - more;
    /* What was written whole stands if LMDB could not take it back. */
    assert_int_equal(after, how == FAILS_AND_WRITES && !repair ? 1 : 0);
    for (uint64_t i = 0; i < 3; i++) {
        assert_int_equal(put(b, 20 + i), 0);
    }
    backend_close(b);
    b = lmdb_fixture_open(f, MAP_BYTES);
    assert_int_equal(rows(b), before + more + after + 3);
    backend_close(b);
}

static void test_a_failed_write_of_a_meta_page_leaves_what_was_committed(void **state)
{
    for (int how = FAILS_AND_WRITES; how <= CUT_SHORT; how++) {
        for (int repair = 0; repair < 2; repair++) {
            for (uint64_t more = 0; more < 2; more++) { /* both meta pages */
                teardown(state);
                setup(state);
                fail_once(*state, how, repair != 0, more);
            }
        }
    }
}

static void test_the_first_commit_of_all_may_fail_so(void **state)
{
    struct lmdb_fixture *f = *state;
    char path[100];
    snprintf(path, sizeof path, "%s/new", f->directory);
    struct backend *b = lmdb_fixture_open_at(path, MAP_BYTES);
    next_meta = FAILS_AND_WRITES;
    assert_int_equal(put(b, 1), ERR_IO);
    backend_close(b);
    b = lmdb_fixture_open_at(path, MAP_BYTES);
    assert_int_equal(rows(b), 0);
    assert_int_equal(put(b, 1), 0);
    backend_close(b);
}

static void test_a_read_only_open_takes_it_as_it_is(void **state)
{
    struct lmdb_fixture *f = *state;
    struct backend *b = lmdb_fixture_open(f, MAP_BYTES);
    struct lmdb_check check;
    next_meta = FAILS_AND_WRITES;
    assert_int_equal(put(b, 1), ERR_IO);
    backend_close(b);
    struct buffer before = test_file_read(f->path);
    struct backend_lmdb_config config = {.path = f->path, .map_bytes = 64 << 20, .read_only = true};
    assert_int_equal(backend_check_file(f->path, &check), 0);
    assert_true(check.failed_write);
    assert_int_equal(backend_open_lmdb(&config, &b, NULL), 0);
    backend_close(b);
    struct buffer after = test_file_read(f->path);
    assert_int_equal(before.len, after.len);
    assert_memory_equal(before.data, after.data, after.len);
    buffer_free(&before);
    buffer_free(&after);
}

/* The disk was full, and is not any more when the store looks. */
static void test_a_write_that_was_cut_short_is_tried_again_though_there_is_room_by_now(void **state)
{
    struct backend *b = lmdb_fixture_open(*state, MAP_BYTES);
    uint64_t before = rows(b);
    for (uint64_t i = 0; i < 10; i++) {
        pages_cut_short = true;
        errno = EIO; /* of something long ago */
        assert_int_equal(put(b, i), ERR_DISK_FULL);
        pages_cut_short = false;
        assert_int_equal(put(b, i), 0);
    }
    assert_int_equal(rows(b), before + 10);
    backend_close(b);
}

static void test_writes_that_are_always_cut_short_with_room_to_spare_end_the_backend(void **state)
{
    struct backend *b = lmdb_fixture_open(*state, MAP_BYTES);
    int error = ERR_DISK_FULL;
    pages_cut_short = true;
    for (int i = 0; i < 10 && error == ERR_DISK_FULL; i++) {
        error = put(b, 1);
    }
    pages_cut_short = false;
    assert_int_equal(error, ERR_IO);
    assert_int_equal(put(b, 1), ERR_IO); /* for good */
    backend_close(b);
}

int main(void)
{
    log_configure(LOG_FATAL, LOG_JSON);
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(test_a_failed_write_of_a_meta_page_leaves_what_was_committed),
        TEST(test_the_first_commit_of_all_may_fail_so),
        TEST(test_a_read_only_open_takes_it_as_it_is),
        TEST(test_a_write_that_was_cut_short_is_tried_again_though_there_is_room_by_now),
        TEST(test_writes_that_are_always_cut_short_with_room_to_spare_end_the_backend),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
