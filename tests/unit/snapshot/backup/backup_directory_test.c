/* A large backup in a directory takes neither the memory that the store's pages are in nor, when it goes, the log's disk. */
#include "base/os/clock.h"
#include "base/os/dir.h"
#include "snapshot/backup/backup_target.h"
#include "tests/support/test_file.h"
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define NAME "kedge-large.db"

enum { MIB = 1 << 20, CHUNK_BYTES = 300000, CHUNKS = 350, SIZE = CHUNK_BYTES * CHUNKS };

struct bed {
    char directory[64], path[96];
    struct backup_target *target;
    uint8_t chunk[CHUNK_BYTES];
};

static int setup(void **state)
{
    struct bed *bed = mem_zalloc(sizeof *bed);
    snprintf(bed->directory, sizeof bed->directory, "build/backup_directory_test.XXXXXX");
    assert_non_null(mkdtemp(bed->directory));
    snprintf(bed->path, sizeof bed->path, "%s/" NAME, bed->directory);
    struct backup_target *target = bed->target = backup_directory_new(bed->directory);
    assert_int_equal(target->ops->begin(target, NAME), 0);
    for (int i = 0; i < CHUNKS; i++) {
        memset(bed->chunk, i, CHUNK_BYTES);
        assert_int_equal(target->ops->write(target, bytes_of(bed->chunk, CHUNK_BYTES)), 0);
    }
    assert_int_equal(target->ops->finish(target), 0);
    assert_int_equal(target->ops->commit(target), 0);
    *state = bed;
    return 0;
}

static int teardown(void **state)
{
    struct bed *bed = *state;
    bed->target->ops->free(bed->target);
    unlink(bed->path);
    assert_int_equal(rmdir(bed->directory), 0);
    free(bed);
    return 0;
}

static void test_what_was_written_is_read_from_the_disk(void **state)
{
    struct bed *bed = *state;
    size_t kept = test_file_in_memory(bed->path, 0, SIZE);
    if (!test_file_cool(bed->path)) {
        skip();
    }
    assert_int_equal(kept, 0);
}

static void test_what_was_read_leaves_memory_before_the_end(void **state)
{
    struct bed *bed = *state;
    struct snapshot_source *source;
    int number;
    if (!test_file_cool(bed->path)) {
        skip();
    }
    assert_int_equal(bed->target->ops->open(bed->target, NAME, &source), 0);
    for (int i = 0; i < CHUNKS; i++) {
        assert_int_equal(source->read(source, (uint64_t)i * CHUNK_BYTES, bed->chunk, CHUNK_BYTES, &number), 0);
        assert_int_equal(bed->chunk[0], (uint8_t)i);
        assert_int_equal(bed->chunk[CHUNK_BYTES - 1], (uint8_t)i);
    }
    assert_in_range(test_file_in_memory(bed->path, 0, SIZE), 0, 32 * MIB);
    bed->target->ops->close(bed->target, source);
    assert_int_equal(test_file_in_memory(bed->path, 0, SIZE), 0);
}

/* A descriptor of its path alone keeps the file, and does not count as having it open. */
static void test_one_that_is_removed_goes_piece_by_piece(void **state)
{
    struct bed *bed = *state;
    struct stat info = {.st_size = SIZE};
    int fd = open(bed->path, O_RDWR | O_CLOEXEC);
    bool is_cut_here = dir_free_bytes(fd) > (uint64_t)2 << 30 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
    close(fd);
    if (!is_cut_here) {
        skip();
    }
    fd = open(bed->path, O_PATH | O_CLOEXEC);
    assert_int_equal(bed->target->ops->remove(bed->target, NAME), 0);
    assert_int_equal(access(bed->path, F_OK), -1);
    for (int i = 0; i < 6000 && info.st_size > SIZE / 2; i++) {
        clock_rest_ns(10000000);
        assert_int_equal(fstat(fd, &info), 0);
    }
    assert_in_range(info.st_size, 0, SIZE / 2);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(test_what_was_written_is_read_from_the_disk),
        TEST(test_what_was_read_leaves_memory_before_the_end),
        TEST(test_one_that_is_removed_goes_piece_by_piece),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
