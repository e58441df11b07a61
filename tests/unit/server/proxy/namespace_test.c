#include "server/proxy/namespace.h"

#include "kv/rpc.pb-c.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the ones above first */
#include <cmocka.h>

/* A get of all keys behind the namespace's door ends at the first key that has not its prefix: that one is a stranger's. */
static void test_a_range_of_all_keys_ends_with_the_namespace(void **state)
{
    (void)state;
    static const struct {
        const char *prefix, *end;
        size_t end_len;
    } cases[] = {{"ns/", "ns0", 3}, {"ns\xff", "nt", 2}, {"n\xff\xff", "o", 1}, {"\xff", "", 1}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct arena arena = {0};
        Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
        request.key = request.range_end = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t) "", .len = 1};
        namespace_add_prefix(&arena, bytes_str(cases[i].prefix), &request.base);
        assert_int_equal(request.range_end.len, cases[i].end_len);
        assert_memory_equal(request.range_end.data, cases[i].end, cases[i].end_len);
        arena_free(&arena);
    }
}

static void test_a_method_without_a_row_is_refused(void **state)
{
    (void)state;
    assert_int_equal(namespace_rule_of("/etcdserverpb.KV/Range"), NAMESPACE_TRANSLATE);
    assert_int_equal(namespace_rule_of("/etcdserverpb.KV/RangeOfTheFuture"), NAMESPACE_REFUSE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_range_of_all_keys_ends_with_the_namespace),
        cmocka_unit_test(test_a_method_without_a_row_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
