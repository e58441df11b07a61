/* A connection's own rules: settings, pings, the preface, keepalive, answers that nobody takes, stopping. What etcd
 * 3.7.1 does too can be tried there with KEDGE_RAW_PORT=2379. */
#include "base/check.h"
#include "tests/support/http2_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static int set_up_limited(void **state)
{
    return http2_fixture_open(state, (struct server_options){.max_concurrent_streams = 2});
}

static int set_up_impatient(void **state)
{
    return http2_fixture_open(state, (struct server_options){.keepalive_interval_ms = 30, .keepalive_timeout_ms = 30});
}

static int set_up_impatient_for_answers(void **state)
{
    return http2_fixture_open(state, (struct server_options){.answer_timeout_ms = 100});
}

static void test_settings_are_etcds(void **state)
{
    struct http2_fixture *f = *state;
    f->raw.all = true;
    raw_http2_greet(&f->raw);
    const char *got = raw_http2_receive(&f->raw, QUIET_MS);
    const char *expected = "SETTINGS 5=16384\n";
    assert_memory_equal(got, expected, strlen(expected));
    assert_null(strstr(got + 1, "SETTINGS"));
}

static void test_fourth_rapid_ping_without_a_stream_ends_the_connection(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_greet(&f->raw);
    for (int i = 0; i < 4; i++) {
        raw_http2_frame(&f->raw, NGHTTP2_PING, 0, 0, "pingpong", 8);
    }
    http2_fixture_expect(f, "PING ACK\nPING ACK\nPING ACK\nPING ACK\nGOAWAY 0 ENHANCE_YOUR_CALM too_many_pings\nEOF\n");
}

static void test_rapid_pings_beside_answers_are_forgiven(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_greet(&f->raw);
    for (int32_t i = 0; i < 20; i++) {
        raw_http2_headers(&f->raw, 2 * i + 1, 0, RANGE GRPC);
        raw_http2_message(&f->raw, 2 * i + 1, END, "\x0a\1x", 3);
        raw_http2_receive(&f->raw, QUIET_MS / 4);
        raw_http2_frame(&f->raw, NGHTTP2_PING, 0, 0, "pingpong", 8);
        assert_null(strstr(raw_http2_receive(&f->raw, QUIET_MS / 4), "GOAWAY"));
    }
}

static void test_preface_that_goes_wrong_is_no_http2(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_send(&f->raw, "PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n", 24);
    raw_http2_receive(&f->raw, QUIET_MS);
    assert_true(f->raw.ended);
}

static void test_first_frame_must_be_settings(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_send(&f->raw, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 24);
    raw_http2_frame(&f->raw, NGHTTP2_PING, 0, 0, "pingpong", 8);
    raw_http2_receive(&f->raw, QUIET_MS);
    assert_true(f->raw.ended);
}

static void test_too_many_streams_are_refused(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_greet(&f->raw);
    for (int32_t i = 0; i < 3; i++) {
        raw_http2_headers(&f->raw, 2 * i + 1, 0, POST_TO("/etcdserverpb.Watch/Watch") GRPC);
    }
    http2_fixture_expect(f, "RST_STREAM 5 REFUSED_STREAM\n");
}

static void test_data_after_the_end_resets(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_greet(&f->raw);
    raw_http2_headers(&f->raw, 1, 0, POST_TO("/etcdserverpb.KV/Put") GRPC);
    raw_http2_message(&f->raw, 1, END, "", 0);
    raw_http2_message(&f->raw, 1, END, "", 0);
    const char *got = raw_http2_receive(&f->raw, QUIET_MS);
    assert_non_null(strstr(got, "STREAM_CLOSED"));
    assert_int_equal(f->cancels, 1);
}

static void test_peer_that_answers_no_ping_is_dropped(void **state)
{
    struct http2_fixture *f = *state;
    f->raw.deaf = f->raw.all = true;
    raw_http2_greet(&f->raw);
    const char *got = raw_http2_receive(&f->raw, 1000);
    assert_non_null(strstr(got, "PING\nEOF\n"));
}

static void test_peer_that_answers_pings_stays(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_greet(&f->raw);
    for (int i = 0; i < 10; i++) {
        raw_http2_receive(&f->raw, 20);
        assert_false(f->raw.ended);
    }
}

/* SETTINGS_INITIAL_WINDOW_SIZE = 0: no DATA may be sent. */
static void close_windows(struct http2_fixture *f)
{
    raw_http2_greet(&f->raw);
    raw_http2_frame(&f->raw, NGHTTP2_SETTINGS, 0, 0, "\0\4\0\0\0\0", 6);
}

static void test_answer_that_nobody_takes_is_given_up(void **state)
{
    struct http2_fixture *f = *state;
    close_windows(f);
    raw_http2_headers(&f->raw, 1, 0, RANGE GRPC);
    raw_http2_message(&f->raw, 1, END, "\x0a\1x", 3);
    assert_string_equal(raw_http2_receive(&f->raw, 1000),
                        "HEADERS 1 :status=200 content-type=application/grpc\nRST_STREAM 1 CANCEL\n");
    assert_int_equal(http2_fixture_streams(f), 0);
    assert_false(f->raw.ended);
}

static void request_stream(struct http2_fixture *f, int32_t id, const char *request)
{
    raw_http2_headers(&f->raw, id, 0, POST_TO("/etcdserverpb.KV/RangeStream") GRPC);
    raw_http2_message(&f->raw, id, END, request, strlen(request));
}

static void test_last_message_of_a_stream_waits_for_a_slow_reader(void **state)
{
    struct http2_fixture *f = *state;
    close_windows(f);
    request_stream(f, 1, "\x18\x0a"); /* 10 bytes */
    assert_string_equal(raw_http2_receive(&f->raw, 400), "HEADERS 1 :status=200 content-type=application/grpc\n");
    raw_http2_frame(&f->raw, NGHTTP2_WINDOW_UPDATE, 0, 1, "\0\0\1\0", 4);
    http2_fixture_expect(f, "DATA 1 15 bytes\nHEADERS 1 END_STREAM grpc-status=0 grpc-message=\n");
}

static void test_longest_paused_stream_is_reset_when_memory_is_short(void **state)
{
    static const char request[] = "\x18\x80\x80\x80\x14\x40\x01"; /* 40 MiB, and the call stays open */
    struct http2_fixture *f = *state;
    close_windows(f);
    request_stream(f, 1, request);
    request_stream(f, 3, request);
    bool reset = false;
    for (int i = 0; i < 100 && !reset; i++) {
        reset = strstr(raw_http2_receive(&f->raw, 300), "RST_STREAM 1 ENHANCE_YOUR_CALM") != NULL;
    }
    assert_true(reset);
    assert_int_equal(f->cancels, 1);
    assert_int_equal(http2_fixture_streams(f), 1);
}

static void test_client_that_takes_no_answers_gets_no_more_streams(void **state)
{
    struct http2_fixture *f = *state;
    close_windows(f);
    for (int32_t i = 0; i < 10000; i++) {
        raw_http2_headers(&f->raw, 2 * i + 1, 0, RANGE GRPC);
        raw_http2_message(&f->raw, 2 * i + 1, END, "\x0a\1x", 3);
        if (i % 100 == 0) {
            raw_http2_receive(&f->raw, 0);
        }
    }
    assert_non_null(strstr(raw_http2_receive(&f->raw, QUIET_MS), "REFUSED_STREAM"));
    assert_true(http2_fixture_streams(f) <= 8192);
    http2_fixture_serves_others(f);
}

/* Each stream sends 60 KB of a message of 2 MB and then nothing: together more than a connection may keep. */
static void test_unfinished_requests_beyond_the_bound_are_refused(void **state)
{
    struct http2_fixture *f = *state;
    uint8_t *part = mem_zalloc(60000);
    bool refused_one = false;
    part[2] = 0x1f;
    raw_http2_greet(&f->raw);
    for (int32_t i = 0; i < 1300 && !refused_one; i++) {
        raw_http2_headers(&f->raw, 2 * i + 1, 0, RANGE GRPC);
        for (size_t at = 0; at < 60000; at += 15000) {
            raw_http2_frame(&f->raw, NGHTTP2_DATA, 0, 2 * i + 1, part + at, 15000);
        }
        refused_one = strstr(raw_http2_receive(&f->raw, 1), "grpc-status=8") != NULL;
    }
    assert_true(refused_one);
    assert_false(f->raw.ended);
    http2_fixture_serves_others(f);
    free(part);
}

static void stopped(void *owner)
{
    (void)owner;
}

/* The watch would never end by itself; the put may. */
static void test_stop_is_told_with_two_goaways_and_ends_streams_of_messages(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_greet(&f->raw);
    raw_http2_headers(&f->raw, 1, 0, POST_TO("/etcdserverpb.Watch/Watch") GRPC);
    raw_http2_headers(&f->raw, 3, 0, POST_TO("/etcdserverpb.KV/Put") GRPC);
    raw_http2_message(&f->raw, 3, END, "\x0a\1x", 3);
    http2_fixture_expect(f, "");
    server_stop(f->server, 5000, stopped, NULL);
    const uint64_t stopped_ms = loop_now_ms(&f->loop);
    while (loop_now_ms(&f->loop) < stopped_ms + SERVER_STREAM_GRACE_MS + 100) {
        loop_step(&f->loop, 5);
    }
    assert_int_equal(f->cancels, 0); /* the client has not read GOAWAY yet */
    const char *frames = raw_http2_receive(&f->raw, 1);
    while (strstr(frames, "RST_STREAM") == NULL && strstr(frames, "EOF") == NULL) {
        frames = raw_http2_receive(&f->raw, 0); /* appends to the earlier frames */
    }
    assert_true(loop_now_ms(&f->loop) >= stopped_ms + (uint64_t)2 * SERVER_STREAM_GRACE_MS + 100);
    assert_string_equal(frames, "GOAWAY 2147483647 NO_ERROR \n"
                                "GOAWAY 3 NO_ERROR \n"
                                "HEADERS 1 END_STREAM :status=200 content-type=application/grpc grpc-status=14 "
                                "grpc-message=etcdserver: server stopped\n"
                                "RST_STREAM 1 NO_ERROR\n");
    raw_http2_frame(&f->raw, NGHTTP2_RST_STREAM, 0, 3, "\0\0\0\x08", 4);
    http2_fixture_expect(f, "EOF\n");
    assert_int_equal(f->cancels, 2);
}

static void test_stop_ends_a_stream_after_its_queued_messages(void **state)
{
    struct http2_fixture *f = *state;
    close_windows(f);
    raw_http2_headers(&f->raw, 1, 0, POST_TO("/etcdserverpb.Watch/Watch") GRPC);
    http2_fixture_expect(f, "");
    call_send(f->watch, &(struct call_part){.bytes = bytes_str("\x10\1")}, 1);
    server_stop(f->server, 60000, stopped, NULL);
    for (int i = 0; i < 500 && f->cancels == 0; i++) {
        assert_null(strstr(raw_http2_receive(&f->raw, QUIET_MS), "END_STREAM"));
    }
    assert_int_equal(f->cancels, 1);
    raw_http2_frame(&f->raw, NGHTTP2_WINDOW_UPDATE, 0, 1, "\0\0\1\0", 4);
    assert_non_null(strstr(raw_http2_receive(&f->raw, 1000), "DATA 1 7 bytes\nHEADERS 1 END_STREAM grpc-status=14"));
}

/* A member asks a client to reconnect with each call that it refuses. */
static void test_repeated_requests_to_reconnect_do_not_delay_the_final_goaway(void **state)
{
    struct http2_fixture *f = *state;
    f->raw.deaf = true;
    raw_http2_greet(&f->raw);
    raw_http2_headers(&f->raw, 1, 0, POST_TO("/etcdserverpb.Watch/Watch") GRPC);
    http2_fixture_expect(f, "");
    bool is_final = false;
    for (int i = 0; i < 200 && !is_final; i++) {
        call_ask_to_reconnect(f->watch);
        is_final = strstr(raw_http2_receive(&f->raw, 50), "GOAWAY 1 ") != NULL;
    }
    assert_true(is_final);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, http2_fixture_open_plain, http2_fixture_close)
    const struct CMUnitTest dialogues[] = {
        TEST(test_settings_are_etcds),
        TEST(test_fourth_rapid_ping_without_a_stream_ends_the_connection),
        TEST(test_rapid_pings_beside_answers_are_forgiven),
        TEST(test_preface_that_goes_wrong_is_no_http2),
        TEST(test_first_frame_must_be_settings),
    };
    const struct CMUnitTest floods[] = {
        cmocka_unit_test_setup_teardown(test_too_many_streams_are_refused, set_up_limited, http2_fixture_close),
        TEST(test_data_after_the_end_resets),
        cmocka_unit_test_setup_teardown(test_peer_that_answers_no_ping_is_dropped, set_up_impatient,
                                        http2_fixture_close),
        cmocka_unit_test_setup_teardown(test_peer_that_answers_pings_stays, set_up_impatient, http2_fixture_close),
        cmocka_unit_test_setup_teardown(test_answer_that_nobody_takes_is_given_up, set_up_impatient_for_answers,
                                        http2_fixture_close),
        cmocka_unit_test_setup_teardown(test_last_message_of_a_stream_waits_for_a_slow_reader,
                                        set_up_impatient_for_answers, http2_fixture_close),
        cmocka_unit_test_setup_teardown(test_longest_paused_stream_is_reset_when_memory_is_short,
                                        set_up_impatient_for_answers, http2_fixture_close),
        TEST(test_client_that_takes_no_answers_gets_no_more_streams),
        TEST(test_unfinished_requests_beyond_the_bound_are_refused),
        TEST(test_stop_is_told_with_two_goaways_and_ends_streams_of_messages),
        TEST(test_stop_ends_a_stream_after_its_queued_messages),
        TEST(test_repeated_requests_to_reconnect_do_not_delay_the_final_goaway),
    };
    int failed = cmocka_run_group_tests(dialogues, NULL, NULL);
    return getenv("KEDGE_RAW_PORT") != NULL ? failed : failed + cmocka_run_group_tests(floods, NULL, NULL);
}
