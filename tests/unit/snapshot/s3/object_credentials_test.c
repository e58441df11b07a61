/* Nothing here opens a connection: URLs are only compared as text. */
#include "snapshot/s3/object_credentials_impl.h"

#include "base/error.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

/* A file as people write it, and as AWS' own tools still read it. */
static void test_a_credentials_file_may_be_written_in_several_ways(void **state)
{
    static const char *const texts[] = {
        "[default]\naws_access_key_id = ID\naws_secret_access_key = a/b+c=\n",
        "[other]\naws_access_key_id=x\n\n[default]\r\nAWS_ACCESS_KEY_ID=ID\r\nAWS_SECRET_ACCESS_KEY=a/b+c=\r\n",
        "[default]\naws_access_key_id = \"ID\"\naws_secret_access_key = 'a/b+c='",
        "[ default ]\naws_access_key_id: ID # a comment\n#aws_access_key_id: old\naws_secret_access_key: a/b+c=\n",
    };
    (void)state;
    char path[] = "/tmp/kedge-credentials.XXXXXX", source[64];
    close(mkstemp(path));
    snprintf(source, sizeof source, "file:%s", path);
    unsetenv("AWS_PROFILE");
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        static struct object_credentials credentials;
        struct object_key key;
        FILE *file = fopen(path, "w");
        assert_non_null(file);
        fputs(texts[i], file);
        fclose(file);
        credentials = (struct object_credentials){.source = source};
        assert_int_equal(object_credentials_get(&credentials, "eu-central-1", &key), 0);
        assert_string_equal(key.id, "ID");
        assert_string_equal(key.secret, "a/b+c=");
    }
    unlink(path);
}

static void test_a_secret_may_contain_spaces(void **state)
{
    struct credentials_keys keys = {0};
    (void)state;
    assert_true(credentials_parse_file(bytes_str("[p]\naws_access_key_id=a\naws_secret_access_key = two wo#rds: \n"),
                                       "p", &keys));
    assert_string_equal(keys.secret, "two wo#rds:");
}

static void test_json_is_read_as_json(void **state)
{
    struct credentials_keys keys = {0};
    (void)state;
    assert_true(credentials_parse_json(bytes_str("{\"Code\":\"Token\",\"x\":{\"Token\":\"no\"},\"AccessKeyId\":\"a\","
                                                 "\"SecretAccessKey\":\"b\\/\",\"Token\":\"c\\u002Bd\\u003d\","
                                                 "\"Expiration\":\"1970-01-01T00:01:00Z\"}"),
                                       &keys));
    assert_string_equal(keys.secret, "b/");
    assert_string_equal(keys.token, "c+d=");
    assert_int_equal(keys.expires_s, 60);
    assert_false(credentials_parse_json(bytes_str("{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Tok"), &keys));
    assert_false(credentials_parse_json(bytes_str("{\"AccessKeyId\":\"a\"}"), &keys));
}

static void test_the_sts_url(void **state)
{
    struct arena arena = {0};
    (void)state;
    unsetenv("AWS_ENDPOINT_URL");
    unsetenv("AWS_ENDPOINT_URL_STS");
    assert_string_equal(credentials_sts_url(&arena, "eu-west-1"), "https://sts.eu-west-1.amazonaws.com");
    assert_string_equal(credentials_sts_url(&arena, "cn-north-1"), "https://sts.cn-north-1.amazonaws.com.cn");
    assert_string_equal(credentials_sts_url(&arena, "eusc-de-east-1"), "https://sts.eusc-de-east-1.amazonaws.eu");
    setenv("AWS_ENDPOINT_URL", "https://all.example", 1);
    assert_string_equal(credentials_sts_url(&arena, "eu-west-1"), "https://all.example");
    setenv("AWS_ENDPOINT_URL_STS", "https://sts.example", 1);
    assert_string_equal(credentials_sts_url(&arena, "eu-west-1"), "https://sts.example");
    arena_free(&arena);
}

static void test_the_container_url(void **state)
{
    struct arena arena = {0};
    const char *url;
    (void)state;
    unsetenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://169.254.example/keys", 1);
    assert_non_null(credentials_container_url(&arena, &url));
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://169.254.170.23/v1/credentials", 1);
    assert_null(credentials_container_url(&arena, &url));
    setenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2/credentials/id", 1);
    assert_null(credentials_container_url(&arena, &url));
    assert_string_equal(url, "http://169.254.170.2/v2/credentials/id");
    setenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", ".example/keys", 1);
    assert_non_null(credentials_container_url(&arena, &url));
    unsetenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    unsetenv("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    arena_free(&arena);
}

static void test_valid_keys_survive_a_failed_renewal(void **state)
{
    static struct object_credentials c = {.source = "env"};
    struct object_key key;
    (void)state;
    setenv("AWS_ACCESS_KEY_ID", "first", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    assert_int_equal(object_credentials_get(&c, "r", &key), 0);
    setenv("AWS_ACCESS_KEY_ID", "not valid", 1);
    c.renew_s = 0;
    c.keys.expires_s = time(NULL) + 200;
    assert_int_equal(object_credentials_get(&c, "r", &key), 0);
    assert_string_equal(key.id, "first");
    c.keys.expires_s = time(NULL) - 1;
    assert_int_equal(object_credentials_get(&c, "r", &key), ERR_INVALID);
    setenv("AWS_ACCESS_KEY_ID", "second", 1);
    assert_int_equal(object_credentials_get(&c, "r", &key), 0);
    assert_string_equal(key.id, "second");
    unsetenv("AWS_ACCESS_KEY_ID");
    object_credentials_forget(&c);
    assert_int_equal(object_credentials_get(&c, "r", &key), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_credentials_file_may_be_written_in_several_ways),
        cmocka_unit_test(test_a_secret_may_contain_spaces),
        cmocka_unit_test(test_json_is_read_as_json),
        cmocka_unit_test(test_the_sts_url),
        cmocka_unit_test(test_the_container_url),
        cmocka_unit_test(test_valid_keys_survive_a_failed_renewal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
