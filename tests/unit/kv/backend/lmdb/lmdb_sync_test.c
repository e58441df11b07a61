/* What a large commit leaves of the disk to others: its pages go there a window after another. */
#include "base/error.h"
#include "base/os/writeback.h"
#include "kv/backend/backend.h"
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct {
    size_t waits;
    off_t longest;
    int error; /* what the next one meets */
} disk;

int write_range(int fd, off_t from, off_t bytes, unsigned flags) __asm__("sync_file_range");

int write_range(int fd, off_t from, off_t bytes, unsigned flags)
{
    (void)fd, (void)from, (void)flags;
    disk.waits++;
    disk.longest = bytes > disk.longest ? bytes : disk.longest;
    errno = disk.error;
    return disk.error == 0 ? 0 : -1;
}

static void must_open(char *folder, struct backend **b)
{
    char path[64];
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/db", folder);
    assert_int_equal(backend_open_lmdb(&(struct backend_lmdb_config){.path = path, .map_bytes = 256 << 20}, b, NULL),
                     0);
}

static void must_close(const char *folder, struct backend *b)
{
    char command[64];
    backend_close(b);
    snprintf(command, sizeof command, "rm -rf '%s'", folder);
    assert_int_equal(system(command), 0);
}

/* A batch of so many rows of a kilobyte. */
static int commit(struct backend *b, uint64_t rows)
{
    static const uint8_t value[1000];
    uint8_t(*keys)[17] = calloc(rows, sizeof *keys);
    struct backend_op *ops = calloc(rows, sizeof *ops);
    struct backend_batch batch = {.ops = ops, .count = rows, .bytes = rows * sizeof value};
    static uint64_t revision = 1;
    for (size_t i = 0; i < rows; i++) {
        put_be64(keys[i], ++revision);
        keys[i][8] = '_';
        ops[i] = (struct backend_op){BACKEND_PUT, BACKEND_KEY, bytes_of(keys[i], 17), bytes_of(value, sizeof value)};
    }
    int error = backend_commit(b, &batch);
    free(ops);
    free(keys);
    return error;
}

static void test_only_a_large_commit_is_written_in_windows(void **state)
{
    (void)state;
    char folder[] = "/tmp/kedge-sync-XXXXXX";
    struct backend *b;
    must_open(folder, &b);
    disk.waits = 0;
    assert_int_equal(commit(b, 1000), 0);
    assert_int_equal(disk.waits, 0);
    assert_int_equal(commit(b, 20000), 0);
    assert_in_range(disk.waits, 20000 * 1000 / WRITEBACK_BYTES, 50);
    assert_int_equal(disk.longest, WRITEBACK_BYTES);
    must_close(folder, b);
}

/* The system tells it once: the sync behind it would succeed. */
static void test_a_write_that_fails_there_fails_the_commit(void **state)
{
    (void)state;
    char folder[] = "/tmp/kedge-sync-XXXXXX";
    struct backend *b;
    must_open(folder, &b);
    disk.error = EIO;
    assert_int_equal(commit(b, 20000), ERR_IO);
    disk.error = 0;
    assert_int_equal(commit(b, 1), ERR_IO); /* for good */
    must_close(folder, b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_a_large_commit_is_written_in_windows),
        cmocka_unit_test(test_a_write_that_fails_there_fails_the_commit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
