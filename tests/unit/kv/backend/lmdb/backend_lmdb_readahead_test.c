/* What a view of a store that is not in memory fetches ahead, and what it leaves there. */
#include "base/log.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "tests/support/lmdb_fixture.h"
#include "tests/support/test_file.h"
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

static bool visit_few(void *arg, struct bytes key, struct bytes value)
{
    (void)key;
    (void)value;
    return ++*(unsigned *)arg < 100;
}

enum { MIB = 1 << 20 };

/* 20 MB, and none of them in memory. */
static struct backend *open_cold(struct lmdb_fixture *f, size_t value_bytes)
{
    struct backend_lmdb_config config = {.path = f->path, .map_bytes = 64 << 20, .unchecked = true};
    struct backend *b = lmdb_fixture_open(f, 64 << 20);
    for (uint64_t first = 0; first < 20000000 / value_bytes; first += 1000) {
        assert_int_equal(lmdb_fixture_put(b, first, 1000, value_bytes), 0);
    }
    backend_close(b);
    if (!test_file_cool(f->path)) {
        skip();
    }
    assert_int_equal(backend_open_lmdb(&config, &b, NULL), 0);
    return b;
}

static struct backend *short_of_memory(struct backend *b)
{
    ((struct lmdb *)b)->cache_bytes = MIB;
    return b;
}

static void test_a_view_reads_ahead(void **state)
{
    struct lmdb_fixture *f = *state;
    enum { AHEAD = MIB / 2 };
    struct backend *b = open_cold(f, 4000);
    struct backend_read *view;
    unsigned seen = 0;
    assert_int_equal(backend_view_open(b, &view), 0);
    assert_int_equal(backend_scan(view, BACKEND_KEY, bytes_str("\0"), visit_few, &seen), 0); /* less than AHEAD */
    size_t in = 0;
    for (int i = 0; i < 1000 && (in = test_file_in_memory(f->path, AHEAD, MIB)) < AHEAD; i++) {
        usleep(10000);
    }
    assert_int_equal(in, AHEAD);
    /* So much would stand before the log's syncs. */
    assert_true(test_file_in_memory(f->path, 3 * MIB, 8 * MIB) < 400000);
    backend_view_close(view);
    backend_close(b);
}

static bool visit_all(void *arg, struct bytes key, struct bytes value)
{
    visit_few(arg, key, value);
    return true;
}

static void test_a_view_leaves_in_memory_what_was_there_and_little_else(void **state)
{
    struct lmdb_fixture *f = *state;
    struct backend *b = short_of_memory(open_cold(f, 4000));
    struct backend_read *view;
    unsigned seen = 0;
    uint8_t page[4096];
    int fd = open(f->path, O_RDONLY | O_CLOEXEC);
    posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    const size_t from = 2 * MIB + 5 * sizeof page, to = 3 * MIB - 5 * sizeof page; /* in the midst of windows */
    for (size_t at = from; at < to; at += sizeof page) {
        assert_int_equal(pread(fd, page, sizeof page, (off_t)at), sizeof page);
    }
    close(fd);
    assert_int_equal(backend_view_open(b, &view), 0);
    assert_int_equal(backend_scan(view, BACKEND_KEY, (struct bytes){0}, visit_all, &seen), 0);
    assert_int_equal(seen, 5000);
    assert_int_equal(test_file_in_memory(f->path, from, to), to - from);
    assert_true(test_file_in_memory(f->path, 4 * MIB, 12 * MIB) < 8 * MIB / 4);
    backend_view_close(view);
    backend_close(b);
}

/* A snapshot scans twice, first for the lengths. Small values are in the leaves, so both scans read the whole file. */
static void test_neither_pass_of_a_snapshot_fills_the_page_cache(void **state)
{
    struct lmdb_fixture *f = *state;
    struct backend *b = short_of_memory(open_cold(f, 1000));
    struct backend_read *view;
    unsigned seen = 0;
    assert_int_equal(backend_view_open(b, &view), 0);
    assert_int_equal(backend_scan_lengths(view, BACKEND_KEY, (struct bytes){0}, visit_all, &seen), 0);
    assert_in_range(test_file_in_memory(f->path, 4 * MIB, 12 * MIB), 0, 8 * MIB / 2);
    assert_int_equal(backend_scan(view, BACKEND_KEY, (struct bytes){0}, visit_all, &seen), 0);
    assert_in_range(test_file_in_memory(f->path, 4 * MIB, 12 * MIB), 0, 8 * MIB / 2);
    assert_int_equal(seen, 2 * 20000);
    backend_view_close(view);
    backend_close(b);
}

static struct rusage usage(void)
{
    struct rusage now;
    assert_int_equal(getrusage(RUSAGE_SELF, &now), 0);
    return now;
}

static void test_a_snapshot_reads_a_file_that_fits_into_memory_once(void **state)
{
    struct backend *b = open_cold(*state, 1000);
    struct backend_read *view;
    unsigned seen = 0;
    const long before = usage().ru_inblock;
    assert_int_equal(backend_view_open(b, &view), 0);
    assert_int_equal(backend_scan_lengths(view, BACKEND_KEY, (struct bytes){0}, visit_all, &seen), 0);
    assert_int_equal(backend_scan(view, BACKEND_KEY, (struct bytes){0}, visit_all, &seen), 0);
    assert_in_range((uint64_t)(usage().ru_inblock - before) * 512, 0, backend_stats(b).size_bytes * 5 / 4);
    backend_view_close(view);
    backend_close(b);
}

/* A major fault is a read of a single page. The file has about 5,000 pages. */
static void test_a_copy_reads_ahead(void **state)
{
    struct lmdb_fixture *f = *state;
    struct backend *b = open_cold(f, 1000);
    char *copy = mem_printf("%s.copy", f->path);
    const long before = usage().ru_majflt;
    assert_int_equal(backend_lmdb_copy(b, copy, NULL), 0);
    assert_in_range(usage().ru_majflt - before, 0, 500);
    unlink(copy);
    free(copy);
    backend_close(b);
}

int main(void)
{
    log_configure(LOG_FATAL, LOG_JSON);
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, lmdb_fixture_setup, lmdb_fixture_teardown)
        TEST(test_a_view_reads_ahead),
        TEST(test_a_copy_reads_ahead),
        TEST(test_a_snapshot_reads_a_file_that_fits_into_memory_once),
        TEST(test_a_view_leaves_in_memory_what_was_there_and_little_else),
        TEST(test_neither_pass_of_a_snapshot_fills_the_page_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
