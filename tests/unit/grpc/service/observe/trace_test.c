/* Who traces a call: the header traceparent. */
#include "grpc/service/observe/trace.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define IDS "0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331"

static void test_a_traceparent_is_read(void **state)
{
    (void)state;
    struct trace_parent parent;
    assert_true(trace_parent_read(bytes_str("00-" IDS "-01"), &parent));
    assert_true(parent.sampled);
    assert_int_equal(parent.trace_id[0], 0x0a);
    assert_int_equal(parent.trace_id[15], 0x9c);
    assert_int_equal(parent.span_id[0], 0xb7);
    assert_int_equal(parent.span_id[7], 0x31);
    assert_true(trace_parent_read(bytes_str("00-" IDS "-00"), &parent));
    assert_false(parent.sampled);
    assert_true(trace_parent_read(bytes_str("01-" IDS "-03-later"), &parent));
    assert_true(parent.sampled);
}

static void test_what_is_none_is_not(void **state)
{
    (void)state;
    static const char *const wrong[] = {
        "",
        "00",
        "00-" IDS "-0",
        "00-" IDS "-011",
        "00-" IDS "-01-more",
        "01-" IDS "-01more",
        "ff-" IDS "-01",
        "00-0AF7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
        "00-00000000000000000000000000000000-b7ad6b7169203331-01",
        "00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01",
        "00-0af7651916cd43dd8448eb211c80319c_b7ad6b7169203331-01",
    };
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct trace_parent parent;
        if (trace_parent_read(bytes_str(wrong[i]), &parent)) {
            fail_msg("taken: %s", wrong[i]);
        }
    }
    struct trace_parent parent;
    assert_false(trace_parent_read((struct bytes){0}, &parent));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_traceparent_is_read),
        cmocka_unit_test(test_what_is_none_is_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
