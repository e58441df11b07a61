/* Root hands its files to the owner of a data directory, but nothing that a link in it points to. */
#include "base/os/owner.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define USER 65534

static uid_t owner_of(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return st.st_uid;
}

static void test_links_are_not_followed(void **state)
{
    (void)state;
    static const char *const files[] = {"model", "outside", "linked", "tree/file"};
    char directory[] = "/tmp/kedge-owner.XXXXXX";
    int before = open(".", O_RDONLY | O_CLOEXEC);
    assert_non_null(mkdtemp(directory));
    assert_int_equal(chdir(directory), 0);
    assert_int_equal(mkdir("tree", 0700), 0);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(close(creat(files[i], 0600)), 0);
    }
    assert_int_equal(symlink("../outside", "tree/symbolic"), 0);
    assert_int_equal(link("linked", "tree/hard"), 0);
    uid_t self = geteuid(), expected = self == 0 && chown("model", USER, USER) == 0 ? USER : self;

    assert_int_equal(owner_copy("missing", "tree"), 0);
    assert_int_equal(owner_copy("model", "missing"), 0);
    assert_int_equal(owner_of("tree"), self);
    assert_int_equal(owner_copy("model", "tree/symbolic"), 0);
    assert_int_equal(owner_copy("model", "tree"), 0);
    assert_int_equal(owner_of("tree"), expected);
    assert_int_equal(owner_of("tree/file"), expected);
    assert_int_equal(owner_of("outside"), self);
    assert_int_equal(owner_of("linked"), self);

    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(unlink(files[i]), 0);
    }
    assert_int_equal(unlink("tree/symbolic") + unlink("tree/hard") + rmdir("tree"), 0);
    assert_int_equal(fchdir(before) + close(before) + rmdir(directory), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_links_are_not_followed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
