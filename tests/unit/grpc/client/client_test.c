/* The client against servers made of bare frames. */
#include "grpc/client/client_impl.h"
#include "tests/support/loopback.h"
#include "tests/support/raw_http2.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

struct bed {
    struct loop loop;
    int listener;
    struct client *client;
};

static int set_up(void **state)
{
    static struct bed bed;
    char endpoint[64];
    int port;
    assert_int_equal(loop_init(&bed.loop), 0);
    bed.listener = loopback_listen(&port);
    snprintf(endpoint, sizeof endpoint, "127.0.0.1:%d", port);
    bed.client = client_new(&bed.loop, &(struct client_options){.endpoints = (const char *const[]){endpoint, NULL}});
    *state = &bed;
    return 0;
}

static int tear_down(void **state)
{
    struct bed *bed = *state;
    client_free(bed->client);
    loop_step(&bed->loop, 0);
    loop_close(&bed->loop);
    close(bed->listener);
    return 0;
}

struct observed {
    unsigned messages, ends;
    enum grpc_code code;
};

static void on_message(struct client_call *call, struct bytes message)
{
    (void)message;
    ((struct observed *)client_call_state(call))->messages++;
}

static void on_end(struct client_call *call, enum grpc_code code, const char *text)
{
    struct observed *observed = client_call_state(call);
    (void)text;
    observed->ends++;
    observed->code = code;
}

static struct client_call *begin(struct bed *bed, const char *path, struct observed *observed)
{
    static const struct client_handler handler = {.on_message = on_message, .on_end = on_end};
    return client_open(bed->client, path, &handler, &(struct client_call_options){.state = observed});
}

#define ANSWER ":status: 200\ncontent-type: application/grpc\n"

static void send_goaway(struct raw_http2 *server, uint32_t last)
{
    uint8_t payload[8] = {0};
    put_be32(payload, last);
    raw_http2_frame(server, NGHTTP2_GOAWAY, 0, 0, payload, sizeof payload);
}

/* As a proxy does it when a connection has become old. */
static void test_calls_go_on_beside_a_connection_that_is_to_end(void **state)
{
    struct bed *bed = *state;
    struct observed watch = {0}, range = {0};
    struct raw_http2 old, new;
    begin(bed, "/a/Watch", &watch);
    raw_http2_accept(&old, bed->listener, &bed->loop);
    assert_non_null(strstr(raw_http2_receive(&old, 20), "HEADERS 1 "));
    raw_http2_headers(&old, 1, 0, ANSWER);
    send_goaway(&old, 1);
    raw_http2_receive(&old, 20);
    begin(bed, "/a/Range", &range);
    raw_http2_accept(&new, bed->listener, &bed->loop);
    assert_non_null(strstr(raw_http2_receive(&new, 20), ":path=/a/Range"));
    raw_http2_message(&old, 1, 0, "", 0);
    raw_http2_receive(&old, 20);
    assert_int_equal(watch.messages, 1);
    raw_http2_headers(&old, 1, NGHTTP2_FLAG_END_STREAM, "grpc-status: 0\n");
    assert_string_equal(raw_http2_receive(&old, 20), "RST_STREAM 1 NO_ERROR\nEOF\n");
    assert_int_equal(watch.ends, 1);
    assert_int_equal(range.ends, 0);
    raw_http2_headers(&new, 1, 0, ANSWER);
    raw_http2_headers(&new, 1, NGHTTP2_FLAG_END_STREAM, "grpc-status: 0\n");
    raw_http2_receive(&new, 20);
    assert_int_equal(range.ends, 1);
    raw_http2_close(&old);
    raw_http2_close(&new);
}

static void test_a_client_may_go_while_a_connection_is_to_end(void **state)
{
    struct bed *bed = *state;
    struct observed watch = {0};
    struct raw_http2 old;
    begin(bed, "/a/Watch", &watch);
    raw_http2_accept(&old, bed->listener, &bed->loop);
    raw_http2_receive(&old, 20);
    send_goaway(&old, 1);
    raw_http2_receive(&old, 20);
    client_free(bed->client);
    assert_int_equal(watch.ends, 1);
    assert_int_equal(watch.code, GRPC_CANCELLED);
    bed->client =
        client_new(&bed->loop, &(struct client_options){.endpoints = (const char *const[]){"127.0.0.1:1", NULL}});
    raw_http2_close(&old);
}

static void test_a_connection_is_replaced_before_it_runs_out_of_stream_ids(void **state)
{
    struct bed *bed = *state;
    struct observed watch = {0}, range = {0};
    struct raw_http2 old, new;
    begin(bed, "/a/Watch", &watch);
    raw_http2_accept(&old, bed->listener, &bed->loop);
    raw_http2_receive(&old, 20);
    assert_int_equal(nghttp2_session_set_next_stream_id(bed->client->links[0]->session, INT32_MAX - 2), 0);
    raw_http2_headers(&old, 1, 0, ANSWER);
    raw_http2_receive(&old, 20);
    for (int i = 0; i < 3; i++) {
        begin(bed, "/a/Range", &range);
    }
    raw_http2_accept(&new, bed->listener, &bed->loop);
    assert_non_null(strstr(raw_http2_receive(&new, 20), ":path=/a/Range"));
    assert_int_equal(watch.ends, 0);
    client_free(bed->client);
    bed->client =
        client_new(&bed->loop, &(struct client_options){.endpoints = (const char *const[]){"127.0.0.1:1", NULL}});
    raw_http2_close(&old);
    raw_http2_close(&new);
}

static void take_one(struct client_call *call, struct bytes message)
{
    on_message(call, message);
    client_hold(call, true);
}

static void test_a_held_call_returns_credit_only_for_what_it_has_delivered(void **state)
{
    static const struct client_handler handler = {.on_message = take_one, .on_end = on_end};
    static const char message[16000];
    struct bed *bed = *state;
    struct observed observed = {0};
    struct raw_http2 server;
    struct client_call *call =
        client_open(bed->client, "/a/Snapshot", &handler, &(struct client_call_options){.state = &observed});
    raw_http2_accept(&server, bed->listener, &bed->loop);
    raw_http2_receive(&server, 20);
    raw_http2_frame(&server, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, "", 0); /* so that the large window counts */
    raw_http2_headers(&server, 1, 0, ANSWER);
    for (int i = 0; i < 200; i++) {
        raw_http2_message(&server, 1, 0, message, sizeof message);
        raw_http2_receive(&server, 1);
    }
    raw_http2_receive(&server, 20);
    for (int i = 0; i < 9; i++) {
        client_hold(call, false);
    }
    assert_int_equal(observed.messages, 10);
    server.all = true;
    assert_null(strstr(raw_http2_receive(&server, 20), "WINDOW_UPDATE 1 "));
    client_cancel(call);
    raw_http2_close(&server);
}

static void test_a_long_message_widens_its_window(void **state)
{
    static const struct client_handler handler = {.on_end = on_end};
    struct bed *bed = *state;
    struct observed observed = {0};
    struct raw_http2 server;
    struct client_call *call =
        client_open(bed->client, "/a/Range", &handler, &(struct client_call_options){.state = &observed});
    raw_http2_accept(&server, bed->listener, &bed->loop);
    raw_http2_receive(&server, 20);
    raw_http2_frame(&server, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, "", 0);
    raw_http2_headers(&server, 1, 0, ANSWER);
    raw_http2_frame(&server, NGHTTP2_DATA, 0, 1, "\0\4\0\0\0", 5); /* announces 64 MiB */
    server.all = true;
    assert_string_equal(raw_http2_receive(&server, 20), "WINDOW_UPDATE 1 12582912\n");
    client_cancel(call);
    raw_http2_close(&server);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_calls_go_on_beside_a_connection_that_is_to_end),
        TEST(test_a_client_may_go_while_a_connection_is_to_end),
        TEST(test_a_held_call_returns_credit_only_for_what_it_has_delivered),
        TEST(test_a_long_message_widens_its_window),
        TEST(test_a_connection_is_replaced_before_it_runs_out_of_stream_ids),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
