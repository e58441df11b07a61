/* Ordinary traffic that reaches the default limits of newer nghttp2 versions leaves the connection open. */
#include "tests/support/http2_fixture.h"
#include <dlfcn.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Above the largest default of any version. */
enum { LATE_FRAMES = 12000, CALLS = 6000 };

static uint64_t glitch_burst;
static size_t queue_frames;

/* The installed nghttp2 may lack these two functions. They record the limit, and pass it on if they can. */
void nghttp2_option_set_glitch_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate);
void nghttp2_option_set_max_outbound_queue_size(nghttp2_option *option, size_t val);

void nghttp2_option_set_glitch_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate)
{
    void (*set)(nghttp2_option *, uint64_t, uint64_t) = dlsym(RTLD_NEXT, __func__);
    glitch_burst = burst;
    if (set != NULL) {
        set(option, burst, rate);
    }
}

void nghttp2_option_set_max_outbound_queue_size(nghttp2_option *option, size_t val)
{
    void (*set)(nghttp2_option *, size_t) = dlsym(RTLD_NEXT, __func__);
    queue_frames = val;
    if (set != NULL) {
        set(option, val);
    }
}

static void expect_open(struct http2_fixture *f)
{
    raw_http2_frame(&f->raw, NGHTTP2_PING, 0, 0, "stillup?", 8);
    const char *got = "";
    for (int i = 0; i < 1000 && !f->raw.ended && strstr(got, "PING ACK") == NULL; i++) {
        got = raw_http2_receive(&f->raw, QUIET_MS);
        assert_null(strstr(got, "GOAWAY"));
    }
    assert_non_null(strstr(got, "PING ACK"));
}

static void test_data_for_a_closed_stream_is_ignored(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_greet(&f->raw);
    raw_http2_headers(&f->raw, 1, 0, POST_TO("/no.Such/Do") GRPC);
    for (int i = 0; i < 1000 && strstr(raw_http2_receive(&f->raw, QUIET_MS), "RST_STREAM 1") == NULL; i++) {
    }
    for (int i = 0; i < LATE_FRAMES; i++) {
        raw_http2_frame(&f->raw, NGHTTP2_DATA, 0, 1, "x", 1);
    }
    expect_open(f);
    assert_in_range(glitch_burst, LATE_FRAMES, UINT64_MAX);
}

static struct call *waiting[CALLS + 1];
static size_t waiting_count;

/* The last call fails all of them at once, as the loss of a leader does. */
static void gather(void *service, struct call *call)
{
    (void)service;
    waiting[waiting_count++] = call;
    for (size_t i = 0; waiting_count == CALLS && i < CALLS; i++) {
        call_fail(waiting[i], ERR_NO_LEADER);
    }
}

static void test_thousands_of_calls_may_finish_at_once(void **state)
{
    static const struct call_route route = {.path = "/test.Test/Gather", .kind = CALL_STREAM, .open = gather};
    struct http2_fixture *f = *state;
    server_route(f->server, &route, 1, NULL);
    raw_http2_greet(&f->raw);
    for (int32_t i = 0; i < CALLS; i++) {
        raw_http2_headers(&f->raw, 2 * i + 1, 0, POST_TO("/test.Test/Gather") GRPC);
    }
    expect_open(f);
    assert_int_equal(waiting_count, CALLS);
    assert_in_range(queue_frames, CALLS, SIZE_MAX);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, http2_fixture_open_plain, http2_fixture_close)
    const struct CMUnitTest tests[] = {
        TEST(test_data_for_a_closed_stream_is_ignored),
        TEST(test_thousands_of_calls_may_finish_at_once),
    };
    return getenv("KEDGE_RAW_PORT") != NULL ? 0 : cmocka_run_group_tests(tests, NULL, NULL);
}
