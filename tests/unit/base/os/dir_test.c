#include "base/os/dir.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>
/* cmocka wants the ones above first */
#include <cmocka.h>

static void test_a_folder_is_synced_by_its_own_name_and_by_that_of_a_file_in_it(void **state)
{
    (void)state;
    char directory[] = "/tmp/kedge-folder.XXXXXX";
    assert_non_null(mkdtemp(directory));
    char *before = getcwd(NULL, 0);
    assert_int_equal(chdir(directory), 0);
    assert_int_equal(dir_sync(directory), 0);
    assert_int_equal(dir_sync_of("there_is_no_such_file"), 0);
    assert_int_equal(dir_sync_of("/there_is_no_such_file"), 0);
    assert_int_equal(dir_sync_of("./there_is_no_such_file"), 0);
    assert_int_equal(chdir(before), 0);
    free(before);
    assert_int_equal(rmdir(directory), 0);
}

static void test_what_is_no_folder_is_told(void **state)
{
    (void)state;
    assert_int_equal(dir_sync("/nowhere/at/all"), -1);
    assert_int_equal(errno, ENOENT);
    assert_int_equal(dir_sync("/dev/null"), -1);
    assert_int_equal(errno, ENOTDIR);
    assert_int_equal(dir_sync_of("/nowhere/at/all"), -1);
    assert_int_equal(errno, ENOENT);
}

static void test_folders_above_are_made(void **state)
{
    (void)state;
    char directory[] = "/tmp/kedge-folder.XXXXXX";
    struct stat info;
    assert_non_null(mkdtemp(directory));
    char *before = getcwd(NULL, 0);
    assert_int_equal(chdir(directory), 0);
    for (int times = 0; times < 2; times++) {
        assert_int_equal(dir_make_parents("a//b/./c"), 0);
        assert_int_equal(dir_make_parents("c"), 0);
        assert_int_equal(dir_make_parents(""), 0);
        assert_int_equal(dir_make_parents("/tmp/c"), 0);
    }
    assert_int_equal(stat("a/b", &info), 0);
    assert_int_equal(info.st_mode & 0777, 0700);
    assert_int_equal(access("a/b/c", F_OK), -1);
    assert_int_equal(dir_make_parents("/dev/null/a/b"), -1);
    assert_int_equal(errno, ENOTDIR);
    assert_int_equal(dir_make_parents("/proc/nowhere/a"), -1);
    assert_int_equal(errno, ENOENT);
    assert_int_equal(rmdir("a/b"), 0);
    assert_int_equal(rmdir("a"), 0);
    assert_int_equal(chdir(before), 0);
    free(before);
    assert_int_equal(rmdir(directory), 0);
}

static bool write_file(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool written = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);
    return close(fd) == 0 && written;
}

enum { SAYS_ALL, SAYS_AVAILABLE, SAYS_OTHER, NO_NAMESPACE };

static int classify_free_bytes(int fd)
{
    struct statvfs fs;
    uint64_t free_bytes = dir_free_bytes(fd);
    if (fstatvfs(fd, &fs) != 0) {
        return SAYS_OTHER;
    }
    /* Others write meanwhile: whichever is nearer. */
    uint64_t all = (uint64_t)fs.f_bfree * fs.f_frsize, available = (uint64_t)fs.f_bavail * fs.f_frsize;
    uint64_t middle = available + (all - available) / 2;
    return free_bytes > middle ? SAYS_ALL : SAYS_AVAILABLE;
}

/* Becomes this user, and then root of a namespace of its own. */
static int in_namespace(int fd, uid_t user)
{
    char map[64];
    snprintf(map, sizeof map, "0 %u 1", (unsigned)user);
    if ((user != 0 && setuid(user) != 0) || prctl(PR_SET_DUMPABLE, 1) != 0 || unshare(CLONE_NEWUSER) != 0 ||
        !write_file("/proc/self/uid_map", map) || geteuid() != 0) {
        return NO_NAMESPACE;
    }
    return classify_free_bytes(fd);
}

static int ask_in_namespace(int fd, uid_t user)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        _exit(in_namespace(fd, user));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void test_root_of_a_user_namespace_has_no_reserved_blocks(void **state)
{
    (void)state;
    struct statvfs fs;
    int fd = open("/tmp", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_int_equal(fstatvfs(fd, &fs), 0);
    int root = geteuid() == 0 && fs.f_bfree > fs.f_bavail ? ask_in_namespace(fd, 0) : NO_NAMESPACE;
    if (root == NO_NAMESPACE) {
        close(fd);
        skip();
    }
    assert_int_equal(classify_free_bytes(fd), SAYS_ALL);
    assert_int_equal(root, SAYS_ALL); /* the same root */
    assert_int_equal(ask_in_namespace(fd, 65534), SAYS_AVAILABLE);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_folder_is_synced_by_its_own_name_and_by_that_of_a_file_in_it),
        cmocka_unit_test(test_what_is_no_folder_is_told),
        cmocka_unit_test(test_folders_above_are_made),
        cmocka_unit_test(test_root_of_a_user_namespace_has_no_reserved_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
