/* What a member reports about its configuration files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/settings/setup_files.h"

#define TOKEN SETUP_TOKEN ": hush-0123456789abcdef0123456789abcdef\n"

static void test_no_secret_is_reported_but_a_changed_one_shows(void **state)
{
    static const char yaml[] =
        TOKEN "backup-dir: s3://key:hush@bucket/a\nbackup-credentials: hush\npasword: hush\n"
              "password:hush: 1\nbackup-encrypt: AGE-SECRET-KEY-hush\n"
              "discovery-config: {token: hush, client: {auth: {username: 'a:hush', password: hush}}}\n";
    (void)state;
    struct arena arena = {0};
    const Kedgepb__SetupFiles *files = setup_files_parse(&arena, bytes_str(yaml), "KEY=hush\n");
    assert_int_equal(files->n_settings, 9);
    const struct setup_items lists[] = {setup_settings(files), setup_variables(files)};
    for (size_t i = 0; i < 2; i++) {
        for (size_t k = 0; k < lists[i].count; k++) {
            assert_null(strstr(lists[i].items[k]->name, "hush"));
            assert_null(strstr(lists[i].items[k]->value, "hush"));
        }
    }
    const char *hash = files->variables[0]->value;
    assert_string_equal(setup_files_parse(&arena, bytes_str(TOKEN), "KEY='hush'")->variables[0]->value, hash);
    assert_string_not_equal(setup_files_parse(&arena, bytes_str(TOKEN), "KEY=other")->variables[0]->value, hash);
    assert_string_equal(setup_files_parse(&arena, bytes_str(SETUP_TOKEN ": short"), "KEY=hush")->variables[0]->value,
                        "");
    arena_free(&arena);
}

static void test_the_spelling_of_a_value_does_not_count(void **state)
{
    static const char *const pairs[][2] = {
        {"quota-backend-bytes: 8GiB", "Quota-Backend-Bytes: 8589934592 # raised"},
        {"backend-batch-interval: 1s", "backend-batch-interval: 1000000000"},
        {"pre-vote: no", "pre-vote: false"},
        {"name: 010", "name: '010'"},
    };
    (void)state;
    struct arena arena = {0};
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        const Kedgepb__SetupItem *one = setup_files_parse(&arena, bytes_str(pairs[i][0]), "")->settings[0];
        assert_string_equal(
            setup_value(setup_settings(setup_files_parse(&arena, bytes_str(pairs[i][1]), "")), one->name), one->value);
    }
    arena_free(&arena);
}

static void test_an_ambiguous_environment_file_is_an_error(void **state)
{
    (void)state;
    struct arena arena = {0};
    const Kedgepb__SetupFiles *files = setup_files_parse(&arena, bytes_str(TOKEN), "# old \\\nKEY=hush\n");
    assert_non_null(strstr(files->error, "kedge.env: line 2 "));
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_secret_is_reported_but_a_changed_one_shows),
        cmocka_unit_test(test_the_spelling_of_a_value_does_not_count),
        cmocka_unit_test(test_an_ambiguous_environment_file_is_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
