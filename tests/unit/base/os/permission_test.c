#include "base/os/permission.h"

#include "base/check.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { SOMEBODY = 65534 };

/* DIRECTORY/mine is root's alone, DIRECTORY/file everybody's to read. */
static int set_up(void **state)
{
    char *directory = mem_strdup("/tmp/kedge-permission.XXXXXX");
    assert_non_null(mkdtemp(directory));
    assert_int_equal(chmod(directory, 0755), 0);
    char *mine = mem_printf("%s/mine", directory), *file = mem_printf("%s/file", directory);
    assert_int_equal(mkdir(mine, 0700), 0);
    fclose(fopen(file, "w"));
    assert_int_equal(chmod(file, 0644), 0);
    free(mine);
    free(file);
    *state = directory;
    return 0;
}

static int tear_down(void **state)
{
    char *mine = mem_printf("%s/mine", (char *)*state), *file = mem_printf("%s/file", (char *)*state);
    assert_int_equal(rmdir(mine) | unlink(file) | rmdir(*state), 0);
    free(mine);
    free(file);
    free(*state);
    return 0;
}

/* What refuses DIRECTORY/PATH, relative to the folder; "" = nothing does. */
static void expect_lacking(const char *directory, const char *path, int mode, const char *expected)
{
    struct arena arena = {0};
    struct permission found;
    bool given = permission_given(&arena, arena_printf(&arena, "%s%s", directory, path), mode, &found);
    const char *lacking = given ? NULL : found.text;
    const char *refusing = arena_printf(&arena, "%s%s is owned by user 0 ", directory, expected);
    CHECK(*expected == '\0' ? lacking == NULL : lacking != NULL && strncmp(lacking, refusing, strlen(refusing)) == 0,
          "%s: %s", path, lacking == NULL ? "nothing" : lacking);
    arena_free(&arena);
}

static void test_the_first_that_refuses_is_named(void **state)
{
    const char *directory = *state;
    if (getuid() != 0) {
        skip();
    }
    pid_t child = fork();
    if (child == 0) {
        CHECK(setgid(SOMEBODY) == 0 && setuid(SOMEBODY) == 0);
        expect_lacking(directory, "/mine", R_OK | X_OK, "/mine");
        expect_lacking(directory, "/mine/a/b", R_OK, "/mine");
        expect_lacking(directory, "/file", R_OK, "");
        expect_lacking(directory, "/file", R_OK | W_OK, "/file");
        expect_lacking(directory, "/file/below", R_OK, ""); /* no folder: that is not a matter of permissions */
        expect_lacking(directory, "/file", R_OK | X_OK, "");
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void test_nothing_refuses_who_may_make_it(void **state)
{
    expect_lacking(*state, "/new/and/deep", R_OK | W_OK | X_OK, "");
    expect_lacking(*state, "/mine", R_OK | W_OK | X_OK, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_first_that_refuses_is_named, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_nothing_refuses_who_may_make_it, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
