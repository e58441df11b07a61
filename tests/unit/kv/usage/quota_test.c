#include "kv/usage/quota.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *over(struct kv_fixture *bed, const char *key)
{
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = kv_fixture_bytes(key);
    request.put = &put;
    return kv_over_quota(bed->kv, &request, &bed->arena);
}

/* What an API server sends: put if it is (or isn't) there, else get. */
static const char *over_in_txn(struct kv_fixture *bed, const char *const *keys, size_t count)
{
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__PutRequest puts[4];
    Etcdserverpb__RequestOp ops[4], *list[4];
    for (size_t i = 0; i < count; i++) {
        etcdserverpb__put_request__init(&puts[i]);
        etcdserverpb__request_op__init(&ops[i]);
        puts[i].key = kv_fixture_bytes(keys[i]);
        ops[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        ops[i].request_put = &puts[i];
        list[i] = &ops[i];
    }
    txn.success = list;
    txn.n_success = count;
    request.txn = &txn;
    return kv_over_quota(bed->kv, &request, &bed->arena);
}

static void test_only_new_keys_are_refused(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "/r/a", "1", 0);
    kv_fixture_put(&bed, "/r/b", "1", 0);
    assert_null(over(&bed, "/r/c"));
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=3", 0);
    assert_null(over(&bed, "/r/c"));
    kv_fixture_put(&bed, "/r/c", "1", 0);
    assert_string_equal(over(&bed, "/r/d"),
                        "quota of /r/ reached: cannot create keys, 3 of 3 keys are used (see kedgectl quota list)");
    assert_null(over(&bed, "/r/c"));
    assert_null(over(&bed, "/s"));
    kv_fixture_delete(&bed, "/r/a", kv_fixture_bytes(""));
    assert_null(over(&bed, "/r/d"));
    assert_null(over(&bed, "/r/a"));
    kv_fixture_close(&bed);
}

static void test_a_txn_counts_all_that_it_creates(void **state)
{
    (void)state;
    struct kv_fixture bed;
    static const char *const keys[] = {"/r/a", "/r/b", "/r/c"};
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "/r/a", "1", 0);
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=2", 0);
    assert_null(over_in_txn(&bed, keys, 2));
    assert_non_null(over_in_txn(&bed, keys, 3));
    assert_null(over_in_txn(&bed, keys, 1));
    kv_fixture_close(&bed);
}

static void test_quotas_change_and_go(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "/r/a", "a value of some length", 0);
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=1", 0);
    assert_non_null(over(&bed, "/r/b"));
    kv_fixture_put(&bed, "kedge/quota//r/", "bytes=10", 0);
    assert_non_null(strstr(over(&bed, "/r/b"), "of 10 bytes"));
    kv_fixture_put(&bed, "kedge/quota//r/", "rubbish", 0);
    assert_null(over(&bed, "/r/b"));
    kv_fixture_put(&bed, "kedge/quota/", "keys=0", 0);
    assert_non_null(over(&bed, "anything"));
    kv_fixture_delete(&bed, "kedge/quota/", kv_fixture_bytes("kedge/quota0"));
    assert_null(over(&bed, "/r/b"));
    kv_fixture_close(&bed);
}

static void test_values_of_quotas(void **state)
{
    (void)state;
    struct quota quota;
    assert_true(quota_parse(bytes_str("keys=5 bytes=7"), &quota));
    assert_int_equal(quota.keys, 5);
    assert_int_equal(quota.bytes, 7);
    assert_true(quota_parse(bytes_str("bytes=7"), &quota));
    assert_int_equal(quota.keys, UINT64_MAX);
    static const char *const wrong[] = {"",        "keys",           "keys=",   "keys=5 ",
                                        "keys=-1", "keys=5,bytes=7", "keys=5x", "keys=9999999999999999999"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_false(quota_parse(bytes_str(wrong[i]), &quota));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_new_keys_are_refused),
        cmocka_unit_test(test_a_txn_counts_all_that_it_creates),
        cmocka_unit_test(test_quotas_change_and_go),
        cmocka_unit_test(test_values_of_quotas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
