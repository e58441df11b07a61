/* The ack of grpc-go's bandwidth ping is delayed only for a close client, and only while little data is sent. */
#include "grpc/bandwidth_ping.h"
#include "tests/support/http2_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_a_distant_client_gets_every_ack_at_once(void **state)
{
    (void)state;
    struct bandwidth_ping p = {0};
    for (uint64_t ms = 1000; ms < 2000; ms += 10) {
        bandwidth_ping_sent(&p, 100, ms);
        bandwidth_ping_sent(&p, 100, ms + 4); /* the ping follows the first frame, not this one */
        assert_false(bandwidth_ping_hold(&p, ms + 4));
        assert_false(bandwidth_ping_release(&p, SIZE_MAX));
    }
}

static void test_the_ack_waits_until_32_kib_are_sent_or_queued(void **state)
{
    (void)state;
    struct bandwidth_ping p = {0};
    bandwidth_ping_sent(&p, 20000, 1000);
    assert_true(bandwidth_ping_hold(&p, 1002));
    bandwidth_ping_sent(&p, 12000, 1500);
    assert_false(bandwidth_ping_release(&p, 767));
    assert_true(bandwidth_ping_release(&p, 768));
    assert_false(bandwidth_ping_release(&p, SIZE_MAX));
    bandwidth_ping_sent(&p, 100, 2000);
    assert_true(bandwidth_ping_hold(&p, 2050)); /* a client that is late once is still close */
}

static void test_a_ping_during_a_large_response_is_not_held(void **state)
{
    (void)state;
    struct bandwidth_ping p = {0};
    bandwidth_ping_sent(&p, 65535, 1000);
    assert_false(bandwidth_ping_hold(&p, 1000));
    assert_false(bandwidth_ping_hold(&p, 1000)); /* nor is one that follows no data */
}

static void await(struct http2_fixture *f, const char *frame)
{
    for (int i = 0; strstr(raw_http2_receive(&f->raw, 0), frame) == NULL; i++) {
        assert_in_range(i, 0, 60000);
    }
}

/* Returns the next stream ID. On a busy machine, it can take several attempts until a ping is quick enough. */
static int32_t ping_until_held(struct http2_fixture *f)
{
    raw_http2_greet(&f->raw);
    for (int32_t id = 1; id < 1000; id += 2) {
        raw_http2_receive(&f->raw, 1);
        raw_http2_headers(&f->raw, id, 0, RANGE GRPC);
        raw_http2_message(&f->raw, id, END, "\x0a\1x", 3);
        await(f, "DATA");
        raw_http2_frame(&f->raw, NGHTTP2_PING, 0, 0, bandwidth_ping_payload, 8);
        if (strstr(raw_http2_receive(&f->raw, QUIET_MS), "PING ACK") == NULL) {
            return id + 2;
        }
    }
    fail_msg("no ack was held");
    return 0;
}

static void test_a_large_response_follows_the_held_ack(void **state)
{
    struct http2_fixture *f = *state;
    int32_t id = ping_until_held(f);
    raw_http2_frame(&f->raw, NGHTTP2_PING, 0, 0, "keepaliv", 8);
    http2_fixture_expect(f, "PING ACK\n");
    raw_http2_headers(&f->raw, id, 0, POST_TO("/etcdserverpb.KV/RangeStream") GRPC);
    raw_http2_message(&f->raw, id, END, "\x18\xc0\xb8\x02", 4); /* 40,000 bytes */
    const char *got = raw_http2_receive(&f->raw, QUIET_MS);
    assert_memory_equal(got, "PING ACK\nHEADERS", strlen("PING ACK\nHEADERS"));
}

static int set_up_with_short_timer(void **state)
{
    return http2_fixture_open(state, (struct server_options){.answer_timeout_ms = 1500});
}

static void test_an_idle_connection_gets_the_ack_in_the_end(void **state)
{
    struct http2_fixture *f = *state;
    ping_until_held(f);
    await(f, "PING ACK");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_distant_client_gets_every_ack_at_once),
        cmocka_unit_test(test_the_ack_waits_until_32_kib_are_sent_or_queued),
        cmocka_unit_test(test_a_ping_during_a_large_response_is_not_held),
        cmocka_unit_test_setup_teardown(test_a_large_response_follows_the_held_ack, http2_fixture_open_plain,
                                        http2_fixture_close),
        cmocka_unit_test_setup_teardown(test_an_idle_connection_gets_the_ack_in_the_end, set_up_with_short_timer,
                                        http2_fixture_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
