/* The WAL reserves its space on a file system without fallocate too. A seccomp filter makes the system call fail in
 * this process, as it does on ext2. */
#include "raft/wal/wal_fs.h"
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

enum { FILE_BYTES = 1 << 20 };

static int disable_fallocate(void **state)
{
    (void)state;
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fallocate, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EOPNOTSUPP),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {.len = sizeof rules / sizeof rules[0], .filter = rules};
    return prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) != 0 || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0;
}

/* The file has records and then a gap, like a segment that was only extended with ftruncate. */
static void test_allocate_takes_the_blocks_and_keeps_the_records(void **state)
{
    (void)state;
    const struct wal_fs *fs = wal_fs_posix();
    static uint8_t expected[FILE_BYTES], actual[FILE_BYTES];
    char path[] = "build/no_fallocate_test.XXXXXX";
    struct wal_file *file;
    struct stat st;
    size_t got;
    close(mkstemp(path));
    memset(expected, 'r', 10000);
    assert_int_equal(fs->open(fs, path, WAL_FS_WRITE | WAL_FS_APPEND, &file), 0);
    assert_int_equal(fs->truncate(file, FILE_BYTES / 2), 0);
    assert_int_equal(fs->write(file, &(struct iovec){.iov_base = expected, .iov_len = 10000}, 1, 0), 0);
    int error = fs->allocate(file, 0, FILE_BYTES);
    assert_int_equal(fs->read(file, actual, FILE_BYTES, 0, &got), 0);
    fs->close(file);
    assert_int_equal(stat(path, &st), 0);
    unlink(path);
    assert_in_range(st.st_blocks * 512, FILE_BYTES, 2 * FILE_BYTES);
    assert_int_equal(error, 0);
    assert_int_equal(st.st_size, FILE_BYTES);
    assert_memory_equal(actual, expected, FILE_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_allocate_takes_the_blocks_and_keeps_the_records)};
    return cmocka_run_group_tests(tests, disable_fallocate, NULL);
}
