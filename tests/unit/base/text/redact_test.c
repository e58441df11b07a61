/* A printed URL has no password, signature or session token, and still says where it points. */
#include "base/text/redact.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_secrets_are_hidden(void **state)
{
    static const char *const cases[][2] = {
        {"https://host/b.db?X-Amz-Signature=S&X-Amz-Security-Token=T", "https://host/b.db?xxxxx"},
        {"https://ann:secret@host:8443/b.db", "https://xxxxx@host:8443/b.db"},
        {"https://token@host", "https://xxxxx@host"},
        {"http://ann:p@ss@[::1]:80/?sig", "http://xxxxx@[::1]:80/?xxxxx"},
        {"https://ann:se?cret@host/b.db", "https://xxxxx@host/b.db"},
        {"s3://AKID:sec/ret@bucket/prod", "s3://xxxxx@bucket/prod"},
        {"s3://AKID:/secret@bucket/prod", "s3://xxxxx@bucket/prod"},
        {"s3://bucket/prod?region=r&session-token=T", "s3://bucket/prod?xxxxx"},
        {"s3://bucket/prod?endpoint=https://ann:secret@host", "s3://bucket/prod?xxxxx"},
        {"s3://bucket/prod?endpoint=https%3A%2F%2Fann%3Asecret%40host", "s3://bucket/prod?xxxxx"},
    };
    struct arena arena = {0};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(redact_url(&arena, cases[i][0]), cases[i][1]);
    }
    arena_free(&arena);
}

static void test_text_without_secrets_is_unchanged(void **state)
{
    static const char *const cases[] = {"",
                                        "backups/what?@2.db",
                                        "/srv/https://a@b",
                                        "unix://a@b?",
                                        "https://",
                                        "https://host:443/a@b",
                                        "https://[::1]/a@b",
                                        "s3://bucket/prod@918200",
                                        "s3://bucket/prod?endpoint=http://host:9000&region=r&lock=30d"};
    struct arena arena = {0};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(redact_url(&arena, cases[i]), cases[i]);
    }
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_secrets_are_hidden),
        cmocka_unit_test(test_text_without_secrets_is_unchanged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
