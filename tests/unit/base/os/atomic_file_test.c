/* Files are committed safely on file systems that lack features. tests/e2e/backup/rclone_test.py uses a real one. */
#include "base/os/atomic_file.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[] = "/tmp/kedge-atomic.XXXXXX";
static int link_error;

/* Replaces the C library's function. */
int link(const char *from, const char *to)
{
    errno = link_error;
    return link_error != 0 ? -1 : linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

static int write_part(char content)
{
    int fd = open("part", O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(write(fd, &content, 1), 1);
    return fd;
}

static void expect_content(int fd, char expected)
{
    char content = 0;
    assert_int_equal(pread(fd, &content, 1, 0), 1);
    assert_int_equal(content, expected);
    close(fd);
}

static int commit_new(char content)
{
    close(write_part(content));
    return atomic_file_commit(-1, "part", "file", ATOMIC_FILE_NEW) == 0 ? 0 : errno;
}

static void test_a_new_file_needs_no_hard_link_and_replaces_nothing(void **state)
{
    (void)state;
    static const int errors[] = {0, EPERM, EOPNOTSUPP, ENOSYS, EIO, EACCES, EXDEV};
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        link_error = errors[i];
        assert_int_equal(commit_new('a'), 0);
        assert_int_equal(commit_new('b'), EEXIST);
        expect_content(open("file", O_RDONLY), 'a');
        assert_int_equal(unlink("file"), 0);
        assert_int_equal(symlink("unmounted", "file"), 0);
        assert_int_equal(commit_new('c'), EEXIST);
        assert_int_equal(unlink("file"), 0);
    }
}

static void test_a_file_is_read_back_although_its_descriptor_cannot_read(void **state)
{
    (void)state;
    int fd = write_part('a');
    expect_content(atomic_file_read_back(fd, "part"), 'a');
    assert_int_equal(close(fd), 0);
}

static int enter(void **state)
{
    (void)state;
    return mkdtemp(directory) == NULL ? -1 : chdir(directory);
}

static int leave(void **state)
{
    (void)state;
    unlink("part");
    return rmdir(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_file_needs_no_hard_link_and_replaces_nothing),
        cmocka_unit_test(test_a_file_is_read_back_although_its_descriptor_cannot_read),
    };
    return cmocka_run_group_tests(tests, enter, leave);
}
