/* This file's mdb_version takes the place of the library's. */
#include "base/error.h"
#include "tests/support/lmdb_fixture.h"
#include <lmdb.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static int version;

char *mdb_version(int *major, int *minor, int *patch)
{
    *major = version / 10000;
    *minor = version / 100 % 100;
    *patch = version % 100;
    return NULL;
}

static void test_another_file_format_is_refused_and_is_not_corruption(void **state)
{
    struct lmdb_fixture *f = *state;
    static const int refused[] = {10000, 10001, 990, 1000};
    version = 924;
    backend_close(lmdb_fixture_open(f, 1 << 24));
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        struct backend *backend;
        char *reason;
        version = refused[i];
        assert_int_equal(lmdb_fixture_try(f->path, 1 << 24, &backend, &reason), ERR_INVALID);
        assert_non_null(strstr(reason, "install LMDB 0.9"));
        free(reason);
        assert_int_equal(lmdb_fixture_try(f->copy, 1 << 24, &backend, NULL), ERR_INVALID);
        assert_int_equal(access(f->copy, F_OK), -1);
    }
    version = 935;
    backend_close(lmdb_fixture_open(f, 1 << 24));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_another_file_format_is_refused_and_is_not_corruption, lmdb_fixture_setup,
                                        lmdb_fixture_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
