#include "base/pb/pb_text.h"

#include "kv/rpc.pb-c.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define BINARY(text) ((ProtobufCBinaryData){sizeof(text) - 1, (uint8_t *)(text)})

static void assert_text(const ProtobufCMessage *message, size_t max_bytes, const char *expected)
{
    struct buffer out = {0};
    pb_text(message, &out, max_bytes);
    buffer_printf(&out, "%c", 0);
    assert_string_equal((const char *)out.data, expected);
    buffer_free(&out);
}

static void test_a_value_is_its_size(void **state)
{
    (void)state;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = BINARY("/registry/a\"\n\xff");
    put.value = BINARY("secret");
    put.lease = -7;
    put.prev_kv = true;
    assert_text(&put.base, 1000, "key:\"/registry/a\\\"\\n\\377\" value_size:6 lease:-7 prev_kv:true ");
}

static void test_a_txn_has_its_operations_in_brackets(void **state)
{
    (void)state;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp first = ETCDSERVERPB__REQUEST_OP__INIT, second = first, *ops[] = {&first, &second};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.key = put.key = range.key = BINARY("k");
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = 5;
    put.value = BINARY("vw");
    first.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    first.request_put = &put;
    second.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    second.request_range = &range;
    txn.compare = compares;
    txn.n_compare = 1;
    txn.success = ops;
    txn.n_success = 2;
    assert_text(&txn.base, 1000,
                "compare:<target:MOD key:\"k\" mod_revision:5 > "
                "success:<request_put:<key:\"k\" value_size:2 > request_range:<key:\"k\" >> failure:<> ");
}

static void test_passwords_are_left_out(void **state)
{
    (void)state;
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    add.name = "root";
    add.password = "secret";
    add.hashedpassword = "hash";
    assert_text(&add.base, 1000, "name:\"root\" ");
}

static void test_it_is_cut(void **state)
{
    (void)state;
    static char key[1 << 20];
    memset(key, 'k', sizeof key);
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = (ProtobufCBinaryData){sizeof key, (uint8_t *)key};
    range.limit = 3;
    assert_text(&range.base, 10, "key:\"kkkkk\" ...");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_value_is_its_size),
        cmocka_unit_test(test_a_txn_has_its_operations_in_brackets),
        cmocka_unit_test(test_passwords_are_left_out),
        cmocka_unit_test(test_it_is_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
