/* The filter gives the same output wherever the reads split the input. */
#include "grpc/idle_resets.h"
#include <nghttp2/nghttp2.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HEADERS(stream) "\0\0\2\1\4\0\0\0" stream "hh"
#define RESET(stream) "\0\0\4\3\0\0\0\0" stream "\0\0\0\10"
#define RESET_AS_DATA "\0\0\15\0\0\0\0\0\1" RESET("\77")
#define SETTINGS "\0\0\0\4\0\0\0\0\0"
#define START NGHTTP2_CLIENT_MAGIC SETTINGS HEADERS("\1") RESET_AS_DATA RESET("\1")

static const char sent[] = START RESET("\3") RESET("\5") HEADERS("\7") RESET("\11") RESET("\5") RESET("\0") SETTINGS;
static const char wanted[] = START HEADERS("\7") RESET("\5") RESET("\0") SETTINGS;

static void feed(struct idle_resets *filter, size_t from, size_t to, struct buffer *out)
{
    struct bytes in = bytes_of(sent + from, to - from);
    while (in.len > 0) {
        struct bytes kept = idle_resets_filter(filter, &in);
        buffer_append(out, kept.data, kept.len);
    }
}

static void test_only_resets_of_idle_streams_are_removed(void **state)
{
    (void)state;
    for (size_t first = 0; first < sizeof sent; first++) {
        for (size_t second = first; second < sizeof sent; second++) {
            struct idle_resets filter = {0};
            struct buffer out = {0};
            feed(&filter, 0, first, &out);
            feed(&filter, first, second, &out);
            feed(&filter, second, sizeof sent - 1, &out);
            assert_int_equal(out.len, sizeof wanted - 1);
            assert_memory_equal(out.data, wanted, out.len);
            buffer_free(&out);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_resets_of_idle_streams_are_removed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
