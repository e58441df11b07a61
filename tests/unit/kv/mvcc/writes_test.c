#include "kv/mvcc/writes.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct kv_fixture bed;
static struct buffer seen;

static int setup(void **state)
{
    (void)state;
    kv_fixture_open(&bed, &(struct kv_config){0});
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kv_fixture_close(&bed);
    buffer_free(&seen);
    return 0;
}

static void record(void *arg, const struct key_write *write)
{
    buffer_printf(arg, "%c%.*s", write->put != NULL ? '+' : '-', (int)write->key.len, (const char *)write->key.data);
    if (write->end.len > 0) {
        buffer_printf(arg, "..%.*s", (int)write->end.len, (const char *)write->end.data);
    }
}

static void record_key(void *arg, struct bytes key)
{
    buffer_append(arg, key.data, key.len);
}

static void assert_seen(const char *expected)
{
    buffer_append(&seen, "", 1);
    assert_string_equal((const char *)seen.data, expected);
    seen.len = 0;
}

static Etcdserverpb__RequestOp *op_new(Etcdserverpb__RequestOp__RequestCase kind)
{
    Etcdserverpb__RequestOp *op = arena_alloc(&bed.arena, sizeof *op);
    etcdserverpb__request_op__init(op);
    op->request_case = kind;
    return op;
}

static Etcdserverpb__RequestOp *put(const char *key)
{
    Etcdserverpb__RequestOp *op = op_new(ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT);
    op->request_put = arena_alloc(&bed.arena, sizeof *op->request_put);
    etcdserverpb__put_request__init(op->request_put);
    op->request_put->key = kv_fixture_bytes(key);
    return op;
}

static Etcdserverpb__RequestOp *del(const char *key, const char *end)
{
    Etcdserverpb__RequestOp *op = op_new(ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE);
    op->request_delete_range = arena_alloc(&bed.arena, sizeof *op->request_delete_range);
    etcdserverpb__delete_range_request__init(op->request_delete_range);
    op->request_delete_range->key = kv_fixture_bytes(key);
    op->request_delete_range->range_end = kv_fixture_bytes(end);
    return op;
}

/* The success branch has `first` and `second`, and the failure branch has `otherwise`. */
static Etcdserverpb__RequestOp *txn(Etcdserverpb__RequestOp *first, Etcdserverpb__RequestOp *second,
                                    Etcdserverpb__RequestOp *otherwise)
{
    struct {
        Etcdserverpb__TxnRequest txn;
        Etcdserverpb__RequestOp *ops[3];
    } *parts = arena_alloc(&bed.arena, sizeof *parts);
    etcdserverpb__txn_request__init(&parts->txn);
    parts->ops[0] = first;
    parts->ops[1] = second;
    parts->ops[2] = otherwise;
    parts->txn.success = parts->ops;
    parts->txn.n_success = 2;
    parts->txn.failure = parts->ops + 2;
    parts->txn.n_failure = 1;
    Etcdserverpb__RequestOp *op = op_new(ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN);
    op->request_txn = &parts->txn;
    return op;
}

static void test_single_requests(void **state)
{
    (void)state;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    assert_int_equal(writes_of_request(&internal.base, record, &seen), 0);
    assert_seen("");
    internal.put = put("a")->request_put;
    writes_of_request(&internal.base, record, &seen);
    writes_of_request(&del("b", "c")->request_delete_range->base, record, &seen);
    assert_seen("+a-b..c");
}

static void test_both_branches_are_visited(void **state)
{
    (void)state;
    Etcdserverpb__RequestOp *nested = txn(put("a"), put("b"), del("x", "y"));
    Etcdserverpb__TxnRequest *request = txn(nested, txn(del("absent", ""), put("c"), put("d")), put("e"))->request_txn;
    assert_int_equal(writes_of_request(&request->base, record, &seen), 9);
    assert_seen("+a+b-x..y-absent+c+d+e");
}

static void test_any_depth(void **state)
{
    (void)state;
    const size_t depth = 20000;
    Etcdserverpb__RequestOp *op = put("a");
    for (size_t i = 0; i < depth; i++) {
        op = txn(op, put("b"), put("c"));
    }
    assert_int_equal(writes_of_request(&op->request_txn->base, record, &seen), 3 * depth);
    assert_int_equal(seen.len, 2 * (2 * depth + 1));
    assert_memory_equal(seen.data, "+a+b+c+b+c", 10);
}

static void test_a_revocation_has_the_keys_of_its_lease(void **state)
{
    (void)state;
    int error;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    grant.id = revoke.id = 7;
    grant.ttl = 60;
    internal.lease_grant = &grant;
    assert_non_null(kv_fixture_apply(&bed, &internal, &error));
    kv_fixture_put(&bed, "b", "", 7);
    kv_fixture_put(&bed, "a", "", 7);
    kv_fixture_commit(&bed);
    kv_fixture_put(&bed, "c", "", 0);
    internal.lease_grant = NULL;
    internal.lease_revoke = &revoke;
    assert_non_null(kv_fixture_apply(&bed, &internal, &error));
    writes_of_last_revision(bed.kv, record_key, &seen);
    assert_seen("ab");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_single_requests, setup, teardown),
        cmocka_unit_test_setup_teardown(test_both_branches_are_visited, setup, teardown),
        cmocka_unit_test_setup_teardown(test_any_depth, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_revocation_has_the_keys_of_its_lease, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
