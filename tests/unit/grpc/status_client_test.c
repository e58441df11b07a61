/* Which connections a member serves before it is ready. */
#include "grpc/status_client.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define DETECT(text) status_client_detect(bytes_of(text, sizeof(text) - 1))
#define NO_SETTINGS HTTP2_PREFACE "\0\0\0\4\0\0\0\0\0"

static void test_http1(void **state)
{
    (void)state;
    assert_true(DETECT("GET /status HTTP/1.1\r\n"));
    assert_true(DETECT("GET /status?format=json"));
    assert_true(DETECT("GET /status/troubleshooting"));
    assert_false(DETECT("GET /status"));
    assert_false(DETECT("GET /statuses HTTP/1.1\r\n"));
    assert_false(DETECT("GET /health HTTP/1.1\r\n"));
    assert_false(DETECT(""));
}

static void test_the_http2_setting(void **state)
{
    (void)state;
    assert_true(DETECT(HTTP2_PREFACE "\0\0\14\4\0\0\0\0\0\0\2\0\0\0\0\366\265\0\0\0\1"));
    assert_false(DETECT(HTTP2_PREFACE "\0\0\14\4\0\0\0\0\0\0\2\0\0\0\0\366\265"));
    assert_false(DETECT(HTTP2_PREFACE "\0\0\6\4\0\0\0\0\0\0\4\366\265\0\0"));
    assert_false(DETECT(NO_SETTINGS));
}

static void test_the_first_http2_request(void **state)
{
    (void)state;
    assert_true(DETECT(NO_SETTINGS "\0\0\12\1\5\0\0\0\1\202\4\7/status"));
    assert_true(DETECT(NO_SETTINGS "\0\0\17\1\45\0\0\0\1\200\0\0\0\377\202\4\7/status")); /* with a priority */
    assert_false(DETECT(NO_SETTINGS "\0\0\12\1\5\0\0\0\1\202\4\7/health"));
    assert_false(DETECT(NO_SETTINGS "\0\0\1\1\55\0\0\0\1\377")); /* too short for its flags */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_http1),
        cmocka_unit_test(test_the_http2_setting),
        cmocka_unit_test(test_the_first_http2_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
