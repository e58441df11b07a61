/* One event loop iteration compresses a bounded number of bytes, whichever way a service sends its messages. */
#include "grpc/frame.h"
#include "kv/rpc.pb-c.h"
#include "tests/support/http2_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { MEDIUM_BYTES = 20000, LARGE_BYTES = 200000, BURST = 10 };

/* Zeros compress to almost nothing, so the bytes on the wire show which messages were compressed. */
static uint8_t zeros[LARGE_BYTES];
static size_t message_bytes;
static int32_t last_stream;

static void send_message(void *service, struct call *call)
{
    (void)service;
    Etcdserverpb__SnapshotResponse response = ETCDSERVERPB__SNAPSHOT_RESPONSE__INIT;
    response.blob = (ProtobufCBinaryData){message_bytes, zeros};
    call_reply(call, &response.base);
}

static void send_encoded(void *service, struct call *call)
{
    (void)service;
    call_reply_encoded(call, bytes_of(zeros, message_bytes), false);
}

static void send_burst(void *service, struct call *call)
{
    (void)service;
    for (int i = 0; i < BURST; i++) {
        call_send(call, &(struct call_part){.bytes = bytes_of(zeros, message_bytes)}, 1);
    }
    call_finish(call, GRPC_OK, "");
}

static int set_up(void **state)
{
    static const struct call_route routes[] = {
        {.path = "/test.Test/Message", .kind = CALL_STREAM, .open = send_message},
        {.path = "/test.Test/Encoded", .kind = CALL_STREAM, .open = send_encoded},
        {.path = "/test.Test/Burst", .kind = CALL_STREAM, .open = send_burst},
    };
    http2_fixture_open_plain(state);
    struct http2_fixture *f = *state;
    server_route(f->server, routes, sizeof routes / sizeof routes[0], NULL);
    raw_http2_greet(&f->raw);
    raw_http2_frame(&f->raw, NGHTTP2_SETTINGS, 0, 0, "\0\4\x10\0\0\0", 6); /* windows of 256 MiB */
    raw_http2_frame(&f->raw, NGHTTP2_WINDOW_UPDATE, 0, 0, "\x10\0\0\0", 4);
    last_stream = -1;
    return 0;
}

/* Calls the method with gzip, and returns how many of its messages of `size` bytes were not compressed. */
static size_t uncompressed(struct http2_fixture *f, const char *method, size_t size)
{
    char head[256];
    snprintf(head, sizeof head, POST_TO("/test.Test/%s") GRPC "grpc-encoding: gzip\n", method);
    message_bytes = size;
    last_stream += 2;
    raw_http2_headers(&f->raw, last_stream, END, head);
    size_t received = 0;
    const char *got = "";
    for (int i = 0; i < 1000 && strstr(got, "grpc-status") == NULL; i++) {
        got = raw_http2_receive(&f->raw, QUIET_MS);
        for (const char *line = got; (line = strstr(line, "DATA ")) != NULL; line++) {
            received += strtoul(strchr(line + strlen("DATA "), ' '), NULL, 10);
        }
    }
    assert_non_null(strstr(got, "grpc-status=0"));
    assert_true(received > FRAME_HEAD);
    return received / size;
}

static void test_a_large_message_is_not_compressed(void **state)
{
    assert_int_equal(uncompressed(*state, "Message", LARGE_BYTES), 1);
    assert_int_equal(uncompressed(*state, "Encoded", LARGE_BYTES), 1);
    assert_int_equal(uncompressed(*state, "Burst", LARGE_BYTES), BURST);
}

static void test_each_iteration_compresses_a_few_medium_messages(void **state)
{
    assert_int_equal(uncompressed(*state, "Burst", MEDIUM_BYTES), BURST - 3);
    assert_int_equal(uncompressed(*state, "Message", MEDIUM_BYTES), 0);
    assert_int_equal(uncompressed(*state, "Encoded", MEDIUM_BYTES), 0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, http2_fixture_close)
    const struct CMUnitTest tests[] = {
        TEST(test_a_large_message_is_not_compressed),
        TEST(test_each_iteration_compresses_a_few_medium_messages),
    };
    return getenv("KEDGE_RAW_PORT") != NULL ? 0 : cmocka_run_group_tests(tests, NULL, NULL);
}
