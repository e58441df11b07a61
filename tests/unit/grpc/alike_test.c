/* Calls that the transport calls alike have the same metadata, however one connection mixes them: authors and the audit log
 * would name the wrong user otherwise. */
#include "base/random.h"
#include "tests/support/http2_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { CALLS = 4000, FIXED = 5, MOST = 11, LONG = 2500 };

static struct {
    unsigned calls, again;
    uint64_t mark;
    struct buffer before;
} seen;

static void observe(void *owner, const struct call *call, enum grpc_code code, struct bytes text, size_t sent)
{
    struct bytes token = call_metadata(call, "token"), agent = call_agent(call);
    struct buffer now = {0};
    (void)owner, (void)code, (void)text, (void)sent;
    buffer_append(&now, token.data, token.len);
    buffer_append(&now, "/", 1);
    buffer_append(&now, agent.data, agent.len);
    if (call_same_client(call, &seen.mark)) {
        assert_true(bytes_equal(buffer_bytes(&now), buffer_bytes(&seen.before)));
        seen.again++;
    }
    buffer_free(&seen.before);
    seen.before = now;
    seen.calls++;
}

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name), strlen(value), 0};
}

static nghttp2_nv any_header(struct random *random)
{
    static char long_token[LONG + 1];
    const char *const pairs[][2] = {
        {"token", "ann"},      {"token", "bob"},    {"token", memset(long_token, 'x', LONG)},
        {"user-agent", "a"},   {"user-agent", "b"}, {"te", "trailers"},
        {"grpc-timeout", "9H"}};
    size_t i = random_below(random, sizeof pairs / sizeof pairs[0]);
    return header(pairs[i][0], pairs[i][1]);
}

static void test_what_is_alike_is_the_same(void **state)
{
    static uint8_t block[MOST * LONG + 1000];
    struct http2_fixture *f = *state;
    struct random random;
    nghttp2_hd_deflater *deflater;
    nghttp2_nv head[FIXED + MOST] = {header(":method", "POST"), header(":scheme", "http"),
                                     header(":path", "/etcdserverpb.KV/Range"), header(":authority", "a"),
                                     header("content-type", "application/grpc")};
    size_t count = 0;
    raw_http2_greet(&f->raw);
    random_seed(&random, 1);
    assert_int_equal(nghttp2_hd_deflate_new(&deflater, 4096), 0);
    for (size_t i = 0; i < MOST; i++) {
        head[FIXED + i] = any_header(&random);
    }
    for (unsigned i = 0; i < CALLS; i++) {
        count = random_below(&random, 4) == 0 ? random_below(&random, MOST + 1) : count;
        head[FIXED + random_below(&random, MOST)] = any_header(&random);
        ssize_t len = nghttp2_hd_deflate_hd(deflater, block, sizeof block, head, FIXED + count);
        assert_true(len > 0);
        raw_http2_frame(&f->raw, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, (int32_t)(2 * i + 1), block, (size_t)len);
        raw_http2_message(&f->raw, (int32_t)(2 * i + 1), END, "", 0);
        while (seen.calls == i && !f->raw.ended) {
            loop_step(&f->loop, 0);
            raw_http2_receive(&f->raw, 0);
        }
    }
    assert_int_equal(seen.calls, CALLS);
    assert_true(seen.again > CALLS / 10);
    nghttp2_hd_deflate_del(deflater);
    buffer_free(&seen.before);
}

static int open_bed(void **state)
{
    return http2_fixture_open(state, (struct server_options){.observe = observe});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_is_alike_is_the_same, open_bed, http2_fixture_close)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
