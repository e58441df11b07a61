/* gofail's HTTP protocol. This file has failpoints of its own, so the test runs in every build. */
#ifndef KEDGE_CHAOS
#define KEDGE_CHAOS
#endif
#include "base/failpoint.h"
#include "server/process/failpoint_http.h"
#include "tests/support/loopback.h"
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static int port;

static bool pass_first(char **reason)
{
    return FAILPOINT_FAILS(aFirst, reason);
}

static uint64_t pass_second(bool twice)
{
    FAILPOINT_IF(twice, aSecond);
    return FAILPOINT_DELAY_MS(aSecond);
}

static int start(void **state)
{
    (void)state;
    setenv("GOFAIL_HTTP", "127.0.0.1:0", 1);
    port = loopback_port(failpoint_http_start());
    return 0;
}

/* Checks the response's status and how its body begins. `line` is the method and the path. */
static void expect_response(const char *line, const char *body, int status, const char *beginning)
{
    char response[8192];
    size_t len = 0;
    int fd = loopback_connect(port);
    fcntl(fd, F_SETFL, 0);
    dprintf(fd, "%s HTTP/1.1\r\nHost: test\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s", line, strlen(body),
            body);
    for (ssize_t got; (got = read(fd, response + len, sizeof response - 1 - len)) > 0;) {
        len += (size_t)got;
    }
    close(fd);
    response[len] = '\0';
    const char *head_end = strstr(response, "\r\n\r\n");
    if (head_end == NULL || strtol(response + strlen("HTTP/1.1 "), NULL, 10) != status ||
        strncmp(head_end + 4, beginning, strlen(beginning)) != 0) {
        fail_msg("%s: %s", line, response);
    }
}

static void test_the_list_has_each_name_once_before_any_is_reached(void **state)
{
    (void)state;
    expect_response("GET /", "", 200, "aFirst=\naSecond=\n");
}

static void test_set_get_count_and_delete(void **state)
{
    char *reason = NULL;
    (void)state;
    expect_response("PUT /aFirst", "1*off->1*return(\"no space\")", 204, "");
    expect_response("GET /aFirst", "", 200, "1*off->1*return(\"no space\")\n");
    expect_response("GET /", "", 200, "aFirst=1*off->1*return(\"no space\")\naSecond=\n");
    assert_true(FAILPOINTS_ENABLED("aF"));
    assert_false(FAILPOINTS_ENABLED("aS"));
    assert_false(pass_first(&reason));
    assert_true(pass_first(&reason));
    assert_string_equal(reason, "no space");
    free(reason);
    assert_false(pass_first(NULL));
    expect_response("GET /aFirst/count", "", 200, "2");
    expect_response("PUT /aFirst", "return", 204, "");
    expect_response("GET /aFirst/count", "", 200, "0");
    expect_response("DELETE /aFirst", "", 204, "");
    assert_false(pass_first(NULL));
}

static void test_several_are_set_together_or_not_at_all(void **state)
{
    (void)state;
    expect_response("PUT /failpoints", "aFirst=return;aSecond=nap", 400,
                    "fail to set failpoint: failpoint: could not parse");
    assert_false(pass_first(NULL));
    expect_response("PUT /failpoints", "aFirst=return;aSecond=1*sleep(1)->sleep(\"1h\")", 204, "");
    assert_true(pass_first(NULL));
    assert_int_equal(pass_second(true), 3600000);
    assert_int_equal(pass_second(false), 3600000);
    expect_response("GET /aSecond/count", "", 200, "3");
    expect_response("DELETE /aFirst", "", 204, "");
    expect_response("DELETE /aSecond", "", 204, "");
    assert_int_equal(pass_second(false), 0);
}

static void test_errors_have_gofails_statuses(void **state)
{
    (void)state;
    expect_response("GET /none", "", 404, "failed to GET: failpoint: failpoint does not exist\n");
    expect_response("GET /none/count", "", 404, "failed to GET: failpoint: failpoint does not exist\n");
    expect_response("GET /aFirst", "", 404, "failed to GET: failpoint: failpoint is disabled\n");
    expect_response("GET /aFirst/count", "", 500, "failed to GET: failpoint: failpoint is disabled\n");
    expect_response("PUT /none", "off", 400, "fail to set failpoint: failpoint: failpoint does not exist");
    expect_response("PUT /aFirst", "", 400, "fail to set failpoint: failpoint: could not parse terms");
    expect_response("DELETE /none", "", 400, "failed to delete failpoint failpoint: failpoint does not exist\n");
    expect_response("DELETE /aFirst", "", 400, "failed to delete failpoint failpoint: failpoint is disabled\n");
    expect_response("POST /aFirst", "off", 405, "Method not allowed\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_list_has_each_name_once_before_any_is_reached),
        cmocka_unit_test(test_set_get_count_and_delete),
        cmocka_unit_test(test_several_are_set_together_or_not_at_all),
        cmocka_unit_test(test_errors_have_gofails_statuses),
    };
    return cmocka_run_group_tests(tests, start, NULL);
}
