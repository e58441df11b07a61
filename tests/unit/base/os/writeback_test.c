/* What is written past the page cache is what the file holds, wherever it began and however long it is. */
#include "base/os/writeback.h"
#include "base/random.h"
#include "raft/wal/wal_fs.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { LONGEST = (3 << 20) + 17 };

static void expect_written(const uint8_t *data, size_t len)
{
    char path[] = "build/settle_test.XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(writeback_write(fd, data, len), 0);
    uint8_t *found = mem_alloc(LONGEST + 1);
    assert_int_equal(pread(fd, found, LONGEST + 1, 0), len);
    assert_memory_equal(found, data, len);
    close(fd);
    free(found);

    /* and what a log reads past the cache: its last blocks are not whole */
    const struct wal_fs *fs = wal_fs_posix();
    struct wal_file *file;
    size_t capacity = (LONGEST / WAL_FS_BLOCK + 2) * WAL_FS_BLOCK, got;
    uint8_t *blocks = aligned_alloc(WAL_FS_BLOCK, capacity);
    assert_int_equal(fs->open(fs, path, WAL_FS_DIRECT, &file), 0);
    assert_int_equal(fs->read(file, blocks, capacity, 0, &got), 0);
    assert_int_equal(got, len);
    assert_memory_equal(blocks, data, len);
    fs->close(file);
    free(blocks);
    unlink(path);
}

static void test_a_file_holds_what_was_written_past_the_cache(void **state)
{
    static const size_t lengths[] = {0, 1, 4096, 70000, 1 << 20, LONGEST};
    struct random random;
    (void)state;
    random_seed(&random, 1);
    uint8_t *data = aligned_alloc(WAL_FS_BLOCK, (LONGEST / WAL_FS_BLOCK + 2) * WAL_FS_BLOCK);
    for (size_t i = 0; i < LONGEST + 8; i += 8) {
        put_le64(data + i, random_next(&random));
    }
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        expect_written(data, lengths[i]);
        expect_written(data + 3, lengths[i]);
    }
    free(data);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_file_holds_what_was_written_past_the_cache)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
