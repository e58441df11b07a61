#include "base/cli/env_sanitize.h"

#include "base/arena.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* The entry as the programs read it. */
static void expect_entry(const char *saved, const char *expected)
{
    char *entry = mem_strdup(saved), *env[] = {entry, NULL};
    env_sanitize_environment(env);
    assert_string_equal(env[0], expected);
    free(entry);
}

static void test_what_an_editor_leaves_goes(void **state)
{
    (void)state;
    expect_entry("ETCD_NAME=a\r", "ETCD_NAME=a");
    expect_entry("ETCD_NAME=\"a\" \r", "ETCD_NAME=a");
    expect_entry("KEDGE_BACKUP_DIR='/b c'\t", "KEDGE_BACKUP_DIR=/b c");
    expect_entry("ETCD_WAL_DIR=\r", "ETCD_WAL_DIR=");
    expect_entry("\xef\xbb\xbf"
                 "ETCD_NAME=a",
                 "ETCD_NAME=a");
    expect_entry("ETCDCTL_ENDPOINTS=a:1\r", "ETCDCTL_ENDPOINTS=a:1");
}

static void test_nothing_else_does(void **state)
{
    (void)state;
    static const char *const kept[] = {
        "ETCD_NAME=a",
        "ETCD_NAME=\"",
        "ETCD_NAME=\"a",
        "ETCD_NAME=a\rb",
        "ETCD_NAME=",
        "ETCD_NAME",
        "OTHER=a\r",
        "ETCDCTL_PASSWORD=\"a\"",
        "ETCDCTL_USER= ",
        "=a\r",
        "ETCDCTL_USER=a:b c \t",
    };
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        expect_entry(kept[i], kept[i]);
    }
}

static void test_a_flag_s_value_is_an_argument_s_end(void **state)
{
    (void)state;
    char program[] = "kedge\r", flag[] = "--data-dir=/no/such/folder\r", value[] = "b\r";
    char *argv[] = {program, flag, value, NULL};
    env_sanitize_arguments(3, argv);
    assert_string_equal(argv[0], "kedge\r");
    assert_string_equal(argv[1], "--data-dir=/no/such/folder");
    assert_string_equal(argv[2], "b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_an_editor_leaves_goes),
        cmocka_unit_test(test_nothing_else_does),
        cmocka_unit_test(test_a_flag_s_value_is_an_argument_s_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
