/* URLs of buckets, the places they mean, proxies, and what helps against errors. Nothing here is connected to. */
#include "snapshot/s3/object_retry.h"
#include "snapshot/s3/object_url.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *const variables[] = {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_REGION", "AWS_DEFAULT_REGION",
                                        "https_proxy",         "HTTPS_PROXY",      "no_proxy",   "NO_PROXY"};

static int set_up(void **state)
{
    *state = calloc(1, sizeof(struct arena));
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        unsetenv(variables[i]);
    }
    return 0;
}

static int tear_down(void **state)
{
    arena_free(*state);
    free(*state);
    return 0;
}

/* "https://host[:port]/before|path" */
static const char *place_of(struct arena *arena, const char *text)
{
    struct object_url url;
    struct object_endpoint place;
    const char *before, *error = object_url_parse(arena, text, &url);
    error = error != NULL ? error : object_url_place(arena, &url, url.region, &place, &before);
    if (error != NULL) {
        return error;
    }
    struct buffer host = {0};
    object_endpoint_print(&place, &host);
    const char *out = arena_printf(arena, "%s%.*s%s|%s", place.tls ? "https://" : "http://", (int)host.len,
                                   (const char *)host.data, before, url.path);
    buffer_free(&host);
    return out;
}

static void test_where_a_bucket_is(void **state)
{
    struct arena *a = *state;
    assert_string_equal(place_of(a, "s3://backups/a/b/"), "https://backups.s3.us-east-1.amazonaws.com/|a/b");
    assert_string_equal(place_of(a, "s3://backups"), "https://backups.s3.us-east-1.amazonaws.com/|");
    assert_string_equal(place_of(a, "s3://my.backups/x?region=eu-west-1"),
                        "https://s3.eu-west-1.amazonaws.com/my.backups/|x");
    assert_string_equal(place_of(a, "s3://backups/x?region=cn-north-1"),
                        "https://backups.s3.cn-north-1.amazonaws.com.cn/|x");
    assert_string_equal(place_of(a, "s3://backups/x?region=eusc-de-east-1"),
                        "https://backups.s3.eusc-de-east-1.amazonaws.eu/|x");
    assert_string_equal(place_of(a, "s3://backups/x?endpoint=https://minio:9000"), "https://minio:9000/backups/|x");
    assert_string_equal(place_of(a, "s3://backups/x?endpoint=https%3A%2F%2Fstore.example:443/&path-style=0"),
                        "https://backups.store.example/|x");
    setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:7070", 1);
    assert_string_equal(place_of(a, "s3://backups/x"), "http://127.0.0.1:7070/backups/|x");
}

static void test_what_is_wrong_is_said(void **state)
{
    static const struct {
        const char *url, *says;
    } cases[] = {
        {"s3://", "is not a valid bucket name"},
        {"s3://Backups/x", "is not a valid bucket name"},
        {"s3://backups/x?regoin=a", "\"regoin\" is not one of endpoint, region"},
        {"s3://backups/x?region", "has no value"},
        {"s3://backups/x?lock=30", "such as 30d"},
        {"s3://backups/x?lock=-1d", "such as 30d"},
        {"s3://backups/x?lock=99999999999999999999h", "such as 30d"},
        {"s3://backups/x?path-style=yes", "1 or 0"},
        {"s3://backups/x?kms-key=a", "needs sse=aws:kms"},
        {"s3://backups/x?region=a%0d%0aX:b", "letters, digits"},
        {"s3://backups/x?region=%zz", "invalid percent escape"},
        {"s3://backups/x?endpoint=minio:9000", "must start with https:// or http://"},
        {"s3://backups/x?endpoint=https://minio/path", "only a host and a port"},
        {"http://host/backup.db", "must start with s3:// or https://"},
        {"https://host/my backup.db", "%20"},
        {"https://host:0/x", "port"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct object_url url;
        const char *error = object_url_parse(*state, cases[i].url, &url);
        if (error == NULL || strstr(error, cases[i].says) == NULL) {
            fail_msg("%s: %s", cases[i].url, error == NULL ? "taken" : error);
        }
    }
}

static void test_how_objects_are_kept(void **state)
{
    struct object_url url;
    assert_null(object_url_parse(*state, "s3://backups/x?sse=aws:kms&kms-key=arn:aws:kms:a:1:key/b&lock=30d", &url));
    assert_string_equal(url.sse, "aws:kms");
    assert_string_equal(url.kms_key, "arn:aws:kms:a:1:key/b");
    assert_int_equal(url.lock_s, 30 * 86400);
}

static void test_folders_and_what_is_in_them(void **state)
{
    const char *name;
    assert_string_equal(object_url_parent(*state, "s3://backups/a/b.db?region=x/y", &name),
                        "s3://backups/a/?region=x/y");
    assert_string_equal(name, "b.db");
    assert_string_equal(object_url_inside(*state, "s3://backups/a/?region=x", "c.db"), "s3://backups/a/c.db?region=x");
    assert_string_equal(object_url_inside(*state, "s3://backups", "c.db"), "s3://backups/c.db");
}

static bool proxied(struct arena *arena, const char *to)
{
    struct object_endpoint place;
    struct object_proxy proxy;
    const char *rest, *error;
    assert_null(object_endpoint_parse(arena, to, &place, &rest));
    bool found = object_proxy_find(arena, &place, &proxy, &error);
    assert_null(error);
    if (found) {
        assert_string_equal(proxy.place.host, "proxy");
        assert_int_equal(proxy.place.port, 3128);
        assert_string_equal(proxy.login, "me:secret");
    }
    return found;
}

static void test_who_is_reached_through_a_proxy(void **state)
{
    assert_false(proxied(*state, "https://store.example"));
    setenv("HTTPS_PROXY", "http://me:secret@proxy:3128", 1);
    setenv("NO_PROXY", "inside.example, .corp.example,10.0.0.0/8,port.example:8443", 1);
    assert_true(proxied(*state, "https://store.example"));
    assert_true(proxied(*state, "https://notinside.example"));
    assert_true(proxied(*state, "https://corp.example"));
    assert_true(proxied(*state, "https://11.1.2.3"));
    assert_true(proxied(*state, "https://port.example"));
    assert_false(proxied(*state, "http://store.example"));
    assert_false(proxied(*state, "https://inside.example"));
    assert_false(proxied(*state, "https://a.inside.example"));
    assert_false(proxied(*state, "https://a.corp.example"));
    assert_false(proxied(*state, "https://10.1.2.3"));
    assert_false(proxied(*state, "https://port.example:8443"));
    assert_false(proxied(*state, "https://127.0.0.1:9000"));
    assert_false(proxied(*state, "https://localhost"));
    setenv("HTTPS_PROXY", "http://m%65:secr%65t@proxy:3128", 1);
    setenv("NO_PROXY", "*.corp.example,192.0.2.128/25,2001:db8::/33,[2001:db9::1]:443", 1);
    assert_true(proxied(*state, "https://corp.example"));
    assert_true(proxied(*state, "https://192.0.2.127"));
    assert_true(proxied(*state, "https://[2001:db8:8000::1]"));
    assert_true(proxied(*state, "https://[2001:db9::1]:9000"));
    assert_false(proxied(*state, "https://s3.corp.example"));
    assert_false(proxied(*state, "https://192.0.2.129"));
    assert_false(proxied(*state, "https://[2001:db8::1]"));
    assert_false(proxied(*state, "https://[2001:db9::1]"));
    setenv("NO_PROXY", "*", 1);
    assert_false(proxied(*state, "https://store.example"));
}

static void test_what_helps_against_errors(void **state)
{
    (void)state;
    assert_int_equal(object_retry(503, "SlowDown"), OBJECT_WAIT);
    assert_int_equal(object_retry(200, "InternalError"), OBJECT_WAIT);
    assert_int_equal(object_retry(400, "RequestTimeout"), OBJECT_WAIT);
    assert_int_equal(object_retry(502, ""), OBJECT_WAIT);
    assert_int_equal(object_retry(400, "BadDigest"), OBJECT_CARRY);
    assert_int_equal(object_retry(403, "RequestTimeTooSkewed"), OBJECT_CLOCK);
    assert_int_equal(object_retry(400, "ExpiredToken"), OBJECT_KEYS);
    assert_int_equal(object_retry(400, "AuthorizationHeaderMalformed"), OBJECT_ELSEWHERE);
    assert_int_equal(object_retry(301, ""), OBJECT_ELSEWHERE);
    assert_int_equal(object_retry(403, "AccessDenied"), OBJECT_FINAL);
    assert_int_equal(object_retry(400, "EntityTooSmall"), OBJECT_FINAL);
    assert_int_equal(object_retry(413, ""), OBJECT_FINAL);
    assert_int_equal(object_retry(501, "NotImplemented"), OBJECT_FINAL);
}

#define test(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        test(test_where_a_bucket_is),         test(test_what_is_wrong_is_said),
        test(test_how_objects_are_kept),      test(test_who_is_reached_through_a_proxy),
        test(test_what_helps_against_errors), test(test_folders_and_what_is_in_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
