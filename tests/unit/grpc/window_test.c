/* Connections that upload large requests get wide windows, within the memory for requests in flight. */
#include "grpc/server_impl.h"
#include "tests/support/http2_fixture.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MIB = 1 << 20, DATA_BYTES = 16384 };

#define WIDE "SETTINGS 4=2097152\n"
#define NARROW "SETTINGS 4=65535\n"

static void acknowledge(struct raw_http2 *raw)
{
    raw_http2_frame(raw, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, "", 0);
}

static void greet(struct raw_http2 *raw)
{
    raw_http2_greet(raw);
    raw_http2_receive(raw, QUIET_MS);
    acknowledge(raw);
    raw->all = true;
}

/* Announces a put of `bytes`, and sends its first frames. */
static void start_put(struct raw_http2 *raw, int32_t stream, uint32_t bytes, int frames)
{
    uint8_t data[DATA_BYTES] = {0};
    put_be32(data + 1, bytes);
    raw_http2_headers(raw, stream, 0, POST_TO("/etcdserverpb.KV/Put") GRPC);
    for (int i = 0; i < frames; i++) {
        raw_http2_frame(raw, NGHTTP2_DATA, 0, stream, data, sizeof data);
    }
}

static void expect(struct raw_http2 *raw, const char *frame, bool present)
{
    const char *got = raw_http2_receive(raw, QUIET_MS);
    if ((strstr(got, frame) != NULL) != present) {
        fail_msg("expected %s %s in:\n%s", present ? "a" : "no", frame, got);
    }
}

static void test_a_large_request_widens_the_windows(void **state)
{
    struct http2_fixture *f = *state;
    greet(&f->raw);
    start_put(&f->raw, 1, 100000, 1);
    expect(&f->raw, WIDE, true);
    assert_int_equal(f->server->lent_bytes, MIB);
    acknowledge(&f->raw);
    start_put(&f->raw, 3, MIB, 1);
    start_put(&f->raw, 5, MIB, 1);
    expect(&f->raw, "WINDOW_UPDATE 0 ", true);
    assert_in_range(f->server->lent_bytes, 4 * MIB, 5 * MIB);
}

static void test_a_waiting_request_narrows_them_and_the_others_go_on(void **state)
{
    struct http2_fixture *f = *state;
    struct memory_claim rest = {0};
    greet(&f->raw);
    start_put(&f->raw, 1, 100000, 1);
    expect(&f->raw, WIDE, true);
    acknowledge(&f->raw);
    assert_true(claim_to_receive(&f->server->request_memory, &rest, (size_t)96 * MIB));
    claim_keep(&rest, rest.bytes);
    start_put(&f->raw, 3, 200000, 8);
    start_put(&f->raw, 5, MIB, 8);
    expect(&f->raw, NARROW, true);
    assert_int_equal(f->server->lent_bytes, 0);
    acknowledge(&f->raw);
    expect(&f->raw, "WINDOW_UPDATE 3 131072\n", true);
    claim_release(&rest);
    expect(&f->raw, "WINDOW_UPDATE 5 ", true);
}

static void test_wide_windows_share_a_limit(void **state)
{
    struct http2_fixture *f = *state;
    struct raw_http2 clients[12];
    for (size_t i = 0; i < 12; i++) {
        raw_http2_open(&clients[i], f->port, &f->loop);
        greet(&clients[i]);
        start_put(&clients[i], 1, 2 * MIB, 1);
        expect(&clients[i], "PING", true);
    }
    assert_in_range(f->server->lent_bytes, 30 * MIB, 32 * MIB);
    for (size_t i = 0; i < 12; i++) {
        raw_http2_close(&clients[i]);
    }
    greet(&f->raw);
    assert_int_equal(f->server->lent_bytes, 0);
}

static void test_a_client_that_ignores_settings_gets_no_more(void **state)
{
    struct http2_fixture *f = *state;
    raw_http2_greet(&f->raw);
    f->raw.all = true;
    start_put(&f->raw, 1, 100000, 1);
    expect(&f->raw, WIDE, false);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, http2_fixture_open_plain, http2_fixture_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_large_request_widens_the_windows),
        TEST(test_a_waiting_request_narrows_them_and_the_others_go_on),
        TEST(test_wide_windows_share_a_limit),
        TEST(test_a_client_that_ignores_settings_gets_no_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
