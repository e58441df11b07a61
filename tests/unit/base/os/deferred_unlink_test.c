/* A large file goes piece by piece, and never under the hands of somebody who still has it. */
#include "base/os/clock.h"
#include "base/os/deferred_unlink.h"
#include "base/os/dir.h"
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { LARGE = 40 << 20, PATH = 64 };

/* Gives a descriptor that tells its size, and does not count as having it open. */
static int make_large(char path[PATH])
{
    snprintf(path, PATH, "build/discard_test.XXXXXX");
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(ftruncate(fd, LARGE), 0);
    int is_cut_here = dir_free_bytes(fd) > (uint64_t)2 << 30 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
    close(fd);
    if (!is_cut_here) {
        unlink(path);
        skip();
    }
    return open(path, O_PATH);
}

static off_t size_of(int fd)
{
    struct stat info;
    assert_int_equal(fstat(fd, &info), 0);
    return info.st_size;
}

static void expect_cut(int fd)
{
    for (int i = 0; i < 60000 && size_of(fd) > LARGE / 4; i++) {
        clock_rest_ns(1000000);
    }
    assert_true(size_of(fd) <= LARGE / 4);
    close(fd);
}

/* Files are taken in turn: when one that came later is cut, this one was looked at. */
static void expect_whole(int fd)
{
    char path[PATH];
    int later = make_large(path);
    assert_int_equal(deferred_unlink(path), 0);
    expect_cut(later);
    assert_int_equal(size_of(fd), LARGE);
    close(fd);
}

static void test_what_is_replaced_is_cut_and_its_successor_is_not(void **state)
{
    char from[PATH], to[PATH];
    int successor = make_large(from), replaced = make_large(to);
    (void)state;
    assert_int_equal(deferred_unlink_rename(from, to), 0);
    expect_cut(replaced);
    assert_int_equal(deferred_unlink_rename(from, to), -1);
    assert_int_equal(errno, ENOENT);
    expect_whole(successor);
    unlink(to);
}

static void test_who_has_it_open_or_mapped_keeps_all_of_it(void **state)
{
    char path[PATH];
    (void)state;
    int opened = make_large(path), reader = open(path, O_RDONLY);
    assert_int_equal(deferred_unlink(path), 0);
    expect_whole(opened);
    close(reader);

    int mapped = make_large(path);
    reader = open(path, O_RDONLY);
    void *map = mmap(NULL, LARGE, PROT_READ, MAP_SHARED, reader, 0);
    close(reader);
    assert_int_equal(deferred_unlink(path), 0);
    expect_whole(mapped);
    munmap(map, LARGE);
}

static void test_a_second_name_keeps_all_of_it(void **state)
{
    char path[PATH], second[PATH + 2];
    int fd = make_large(path);
    (void)state;
    snprintf(second, sizeof second, "%s.2", path);
    assert_int_equal(link(path, second), 0);
    assert_int_equal(deferred_unlink(path), 0);
    expect_whole(fd);
    unlink(second);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_replaced_is_cut_and_its_successor_is_not),
        cmocka_unit_test(test_who_has_it_open_or_mapped_keeps_all_of_it),
        cmocka_unit_test(test_a_second_name_keeps_all_of_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
