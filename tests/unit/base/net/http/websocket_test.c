/* Frames of websockets; tests/e2e/api/gateway_streams_test.py has a client beside etcd. */
#include "base/net/http/websocket.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const uint8_t hello[] = {0x81, 0x85, 0x37, 0xfa, 0x21, 0x3d, 0x7f, 0x9f, 0x4d, 0x51, 0x58}; /* RFC 6455, 5.7 */

static void test_an_upgrade_is_accepted_by_its_key(void **state)
{
    (void)state;
    char accepted[WEBSOCKET_ACCEPT_BYTES];
    websocket_accept(bytes_str("dGhlIHNhbXBsZSBub25jZQ=="), accepted); /* RFC 6455, 1.3 */
    assert_string_equal(accepted, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
}

static void test_messages_come_whole_however_they_are_cut(void **state)
{
    (void)state;
    static const uint8_t stream[] = {
        0x01, 0x83, 0, 0, 0, 0, 'H', 'e', 'l', /* a message's first frame */
        0x89, 0x81, 0, 0, 0, 0, '?',           /* a ping in between */
        0x8a, 0x80, 0, 0, 0, 0,                /* a pong, which is nobody's */
        0x80, 0x82, 1, 1, 1, 1, 'm', 'n',      /* the last: "lo" */
    };
    for (size_t step = 1; step <= sizeof stream; step++) {
        struct websocket w = {0};
        struct buffer transcript = {0};
        enum websocket_frame frame;
        struct bytes content;
        for (size_t at = 0; at < sizeof stream; at += step) {
            size_t n = sizeof stream - at < step ? sizeof stream - at : step;
            websocket_feed(&w, bytes_of(stream + at, n));
            while (websocket_read(&w, &frame, &content)) {
                buffer_printf(&transcript, "%d %.*s;", (int)frame, (int)content.len, (const char *)content.data);
            }
        }
        buffer_append(&transcript, "", 1);
        assert_string_equal((const char *)transcript.data, "9 ?;1 Hello;");
        buffer_free(&transcript);
        websocket_free(&w);
    }
}

static void expect_end(const uint8_t *bytes, size_t len)
{
    struct websocket w = {0};
    enum websocket_frame frame;
    struct bytes content;
    websocket_feed(&w, bytes_of(bytes, len));
    assert_true(websocket_read(&w, &frame, &content));
    assert_int_equal(frame, WEBSOCKET_CLOSE);
    websocket_free(&w);
}

static void test_what_breaks_the_rules_ends_it(void **state)
{
    (void)state;
    static const uint8_t plain[] = {0x81, 0x01, 'x'}, reserved[] = {0xc1, 0x80, 0, 0, 0, 0},
                         unknown[] = {0x83, 0x80, 0, 0, 0, 0}, first[] = {0x80, 0x80, 0, 0, 0, 0},
                         cut[] = {0x09, 0x80, 0, 0, 0, 0}, long_ping[] = {0x89, 0xfe, 0, 126, 0, 0, 0, 0},
                         endless[] = {0x81, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0},
                         close[] = {0x88, 0x80, 0, 0, 0, 0};
    expect_end(plain, sizeof plain);
    expect_end(reserved, sizeof reserved);
    expect_end(unknown, sizeof unknown);
    expect_end(first, sizeof first);
    expect_end(cut, sizeof cut);
    expect_end(long_ping, sizeof long_ping);
    expect_end(endless, sizeof endless);
    expect_end(close, sizeof close);
}

static void expect_head(size_t len, const uint8_t *head, size_t head_len)
{
    struct buffer content = {0}, out = {0};
    memset(buffer_reserve(&content, len + 1), 'x', len);
    websocket_write(&out, WEBSOCKET_TEXT, bytes_of(content.data, len));
    assert_int_equal(out.len, head_len + len);
    assert_memory_equal(out.data, head, head_len);
    buffer_free(&content);
    buffer_free(&out);
}

static void test_lengths_are_written_in_as_few_bytes_as_they_need(void **state)
{
    (void)state;
    expect_head(0, (const uint8_t[]){0x81, 0}, 2);
    expect_head(125, (const uint8_t[]){0x81, 125}, 2);
    expect_head(126, (const uint8_t[]){0x81, 126, 0, 126}, 4);
    expect_head(65536, (const uint8_t[]){0x81, 127, 0, 0, 0, 0, 0, 1, 0, 0}, 10);
}

static void test_the_standards_example(void **state)
{
    (void)state;
    struct websocket w = {0};
    enum websocket_frame frame;
    struct bytes content;
    websocket_feed(&w, bytes_of(hello, sizeof hello));
    assert_true(websocket_read(&w, &frame, &content));
    assert_int_equal(frame, WEBSOCKET_TEXT);
    assert_true(bytes_equal(content, bytes_str("Hello")));
    assert_false(websocket_read(&w, &frame, &content));
    websocket_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_upgrade_is_accepted_by_its_key),
        cmocka_unit_test(test_messages_come_whole_however_they_are_cut),
        cmocka_unit_test(test_what_breaks_the_rules_ends_it),
        cmocka_unit_test(test_lengths_are_written_in_as_few_bytes_as_they_need),
        cmocka_unit_test(test_the_standards_example),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
