/* Direct reads, and the fallback where a file system refuses them. */
#include "base/os/direct_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static _Alignas(DIRECT_FILE_BLOCK) char blocks[3 * DIRECT_FILE_BLOCK];

static void test_a_read_ends_with_the_file_inside_a_block(void **state)
{
    (void)state;
    char path[] = "/tmp/kedge-direct-XXXXXX";
    struct direct_file file;
    int fd = mkstemp(path);
    assert_int_equal(pwrite(fd, "end", 3, 5000), 3);
    assert_int_equal(direct_file_open(&file, path), 0);
    assert_int_equal(direct_file_read(&file, blocks, sizeof blocks, DIRECT_FILE_BLOCK), 5003 - DIRECT_FILE_BLOCK);
    assert_memory_equal(blocks + 5000 - DIRECT_FILE_BLOCK, "end", 3);
    close(file.fd);
    close(fd);
    unlink(path);
}

static void test_a_file_system_without_direct_reads_is_read_through_the_cache(void **state)
{
    (void)state;
    struct direct_file file;
    assert_int_equal(direct_file_open(&file, "/proc/self/status"), 0);
    assert_in_range(direct_file_read(&file, blocks, sizeof blocks, 0), 5, sizeof blocks);
    assert_memory_equal(blocks, "Name:", 5);
    assert_false(file.direct);
    close(file.fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_read_ends_with_the_file_inside_a_block),
        cmocka_unit_test(test_a_file_system_without_direct_reads_is_read_through_the_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
