/* Responses with deferred reads: they take little memory and work during apply, and have the same bytes as whole ones
 * whatever is applied while they are sent. The model test compares random ones with a model. */
#include "base/pb/pb.h"
#include "kv/kv_impl.h"
#include "kv/mvcc/deferred.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { KEYS = 2000, VALUE_BYTES = 100, ABOVE_BYTES = 1000, SMALL_ARENA_BYTES = 64 * 1024, MAX_OPS = 8 };

static void open_filled(struct kv_fixture *bed, uint32_t bulk_delete_keys)
{
    char key[16], value[VALUE_BYTES + 1];
    kv_fixture_open(bed, &(struct kv_config){.bulk_delete_keys = bulk_delete_keys});
    for (int i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "k%04d", i);
        snprintf(value, sizeof value, "%0*d", VALUE_BYTES, i * 7 % KEYS);
        kv_fixture_put(bed, key, value, 0);
    }
    kv_fixture_commit(bed);
    kv_fixture_forget(bed);
}

/* --- requests, in an arena that outlives the responses ------------------------------------------------------------ */

static struct arena requests;

static int free_requests(void **state)
{
    (void)state;
    arena_free(&requests);
    return 0;
}

static Etcdserverpb__TxnRequest *new_txn(void)
{
    Etcdserverpb__TxnRequest *txn = arena_alloc(&requests, sizeof *txn);
    etcdserverpb__txn_request__init(txn);
    txn->success = arena_alloc(&requests, MAX_OPS * sizeof txn->success[0]);
    return txn;
}

static Etcdserverpb__RequestOp *add_op(Etcdserverpb__TxnRequest *txn, Etcdserverpb__RequestOp__RequestCase kind)
{
    Etcdserverpb__RequestOp *op = arena_alloc(&requests, sizeof *op);
    etcdserverpb__request_op__init(op);
    op->request_case = kind;
    return txn->success[txn->n_success++] = op;
}

static Etcdserverpb__RangeRequest *add_range(Etcdserverpb__TxnRequest *txn)
{
    Etcdserverpb__RangeRequest *range = arena_alloc(&requests, sizeof *range);
    etcdserverpb__range_request__init(range);
    range->key = kv_fixture_bytes("k");
    range->range_end = kv_fixture_bytes("l");
    return add_op(txn, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)->request_range = range;
}

static void add_put(Etcdserverpb__TxnRequest *txn, const char *key)
{
    Etcdserverpb__PutRequest *put = arena_alloc(&requests, sizeof *put);
    etcdserverpb__put_request__init(put);
    put->key = kv_fixture_bytes(key);
    put->prev_kv = true;
    add_op(txn, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)->request_put = put;
}

static Etcdserverpb__DeleteRangeRequest *new_delete(void)
{
    Etcdserverpb__DeleteRangeRequest *request = arena_alloc(&requests, sizeof *request);
    etcdserverpb__delete_range_request__init(request);
    request->key = kv_fixture_bytes("k1");
    request->range_end = kv_fixture_bytes("k2");
    request->prev_kv = true;
    return request;
}

/* Reads before, between and after its writes, one of which changes a key for the second time. */
static Etcdserverpb__TxnRequest *mixed_txn(void)
{
    Etcdserverpb__TxnRequest *txn = new_txn(), *nested = new_txn();
    add_range(txn)->revision = KEYS / 2;
    add_range(txn);
    add_put(txn, "k1500");
    add_op(txn, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)->request_txn = nested;
    add_range(nested)->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    add_op(nested, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)->request_delete_range = new_delete();
    add_range(nested)->limit = KEYS / 4;
    add_put(txn, "k2");
    add_range(txn)->keys_only = true;
    return txn;
}

/* --- tests -------------------------------------------------------------------------------------------------------- */

/* Leaves the response as the state machine made it, in an arena of its own. Returns the number of steps. */
static size_t apply(struct kv_fixture *bed, Etcdserverpb__InternalRaftRequest *request, struct kv_apply *entry)
{
    size_t steps = 1;
    entry->index = ++bed->index;
    entry->term = bed->term;
    request->header = NULL; /* kv_fixture_apply leaves one that was on its stack */
    entry->data = pb_pack(&request->base, &requests);
    kv_apply_begin(bed->kv, entry);
    while (kv_apply_step(bed->kv, entry, KV_BUDGET) == KV_MORE) {
        steps++;
    }
    assert_int_equal(entry->error, 0);
    return steps;
}

static void expect_same_bytes(Etcdserverpb__InternalRaftRequest *request, uint32_t bulk_delete_keys)
{
    struct kv_fixture whole, streamed;
    struct arena arena = {0};
    int error;
    open_filled(&whole, bulk_delete_keys);
    struct bytes expected = pb_pack(kv_fixture_apply(&whole, request, &error), &whole.arena);

    open_filled(&streamed, bulk_delete_keys);
    struct kv_apply entry = {.arena = &arena, .wanted = true, .deferred.above_bytes = ABOVE_BYTES};
    assert_in_range(apply(&streamed, request, &entry), 1, 4);
    assert_in_range(arena.total, 1, SMALL_ARENA_BYTES);
    assert_int_equal(kv_bulk_deleting(streamed.kv), bulk_delete_keys != 0);
    struct kv_response *response = kv_response_start(entry.response, &entry.deferred);

    kv_fixture_put(&streamed, "k1500", "later", 0);
    kv_fixture_delete(&streamed, "k", kv_fixture_bytes("l"));
    kv_fixture_commit(&streamed);
    assert_int_equal(kv_fixture_compact(&streamed, kv_revision(streamed.kv)), 0);
    assert_int_equal(kv_compact_state(streamed.kv), KV_COMPACT_WAIT);

    struct bytes got = kv_fixture_encode(&streamed, response);
    assert_int_equal(got.len, expected.len);
    assert_memory_equal(got.data, expected.data, expected.len);
    assert_int_equal(kv_compact_state(streamed.kv), KV_COMPACT_RUN);
    assert_int_equal(kv_stats(streamed.kv).counts.ranges, kv_stats(whole.kv).counts.ranges);
    arena_free(&arena);
    kv_fixture_close(&whole);
    kv_fixture_close(&streamed);
}

static void test_each_read_of_a_txn_sees_only_the_writes_before_it(void **state)
{
    (void)state;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    request.txn = mixed_txn();
    expect_same_bytes(&request, 0);
}

static void test_a_delete_returns_the_previous_pairs(void **state)
{
    (void)state;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    request.delete_range = new_delete();
    expect_same_bytes(&request, 0);
    expect_same_bytes(&request, KEYS / 4);
}

/* The response would fit, but the in-memory backend pretends that every fourth record is not in memory. */
static void test_reads_of_cold_records_are_deferred_halfway(void **state)
{
    (void)state;
    struct kv_fixture whole, cold;
    struct arena arena = {0};
    int error;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    request.txn = new_txn();
    add_range(request.txn)->limit = 10;
    const char *const keys[] = {"k0001", "k0002", "k0003", "k0004"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        add_put(request.txn, keys[i]);
    }
    add_op(request.txn, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)->request_delete_range = new_delete();
    open_filled(&whole, 0);
    struct bytes expected = pb_pack(kv_fixture_apply(&whole, &request, &error), &whole.arena);

    open_filled(&cold, 0);
    struct kv_apply entry = {.arena = &arena, .wanted = true, .deferred.above_bytes = 2 * expected.len};
    apply(&cold, &request, &entry);
    size_t deferred = 0;
    for (const struct deferred_read *read = entry.deferred.first; read != NULL; read = read->next) {
        deferred++;
    }
    assert_int_equal(deferred, 3); /* the range, one put and the delete */
    struct bytes got = kv_fixture_encode(&cold, kv_response_start(entry.response, &entry.deferred));
    assert_int_equal(got.len, expected.len);
    assert_memory_equal(got.data, expected.data, expected.len);
    arena_free(&arena);
    kv_fixture_close(&whole);
    kv_fixture_close(&cold);
}

static void test_a_member_that_does_not_respond_reads_nothing(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct arena arena = {0};
    open_filled(&bed, 0);
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    request.txn = mixed_txn();
    struct kv_apply entry = {.arena = &arena};
    assert_in_range(apply(&bed, &request, &entry), 1, 2);
    assert_in_range(arena.total, 1, SMALL_ARENA_BYTES);
    assert_null(entry.deferred.first);
    arena_free(&arena);
    kv_fixture_close(&bed);
}

static void test_slow_clients_share_a_limit_on_copies_of_records(void **state)
{
    (void)state;
    enum { CLIENTS = 100, LARGE_BYTES = 1 << 20 };
    struct kv_fixture bed;
    struct kv_response *responses[CLIENTS];
    kv_fixture_open(&bed, NULL);
    kv_fixture_put(&bed, "k", arena_printf(&requests, "%0*d", LARGE_BYTES, 7), 0);
    Etcdserverpb__TxnRequest *txn = new_txn();
    add_range(txn);
    uint8_t *out = arena_alloc(&requests, 2 * LARGE_BYTES);
    size_t n;
    for (size_t i = 0; i < CLIENTS; i++) {
        struct kv_txn_read read = {.request = txn, .arena = &bed.arena, .deferred.above_bytes = ABOVE_BYTES};
        assert_int_equal(kv_txn_read_step(bed.kv, &read, KV_BUDGET), KV_DONE);
        responses[i] = kv_response_start(&read.response->base, &read.deferred);
        assert_int_equal(kv_response_resolve(responses[i], KV_BUDGET), KV_DONE);
        int progress = kv_response_read(responses[i], out, 100, &n);
        if (progress == KV_COLD) {
            kv_fetch_end(kv_range_fetch(kv_response_range(responses[i])));
            progress = kv_response_read(responses[i], out + n, 100 - n, &n);
        }
        assert_int_equal(progress, KV_MORE);
    }
    assert_in_range(bed.kv->kept_bytes, LARGE_BYTES, 64 * LARGE_BYTES);
    for (size_t i = 0; i < CLIENTS; i++) {
        assert_int_equal(kv_response_read(responses[i], out + 100, 2 * LARGE_BYTES - 100, &n), KV_DONE);
        const Etcdserverpb__TxnResponse *response = (const Etcdserverpb__TxnResponse *)pb_unpack(
            &etcdserverpb__txn_response__descriptor, bytes_of(out, 100 + n), &bed.arena, NULL);
        assert_int_equal(response->responses[0]->response_range->kvs[0]->value.data[LARGE_BYTES - 1], '7');
        kv_response_end(responses[i]);
    }
    assert_int_equal(bed.kv->kept_bytes, 0);
    kv_fixture_close(&bed);
}

static void test_a_sorted_read_is_not_sorted_again_to_be_sent(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_filled(&bed, 0);
    Etcdserverpb__TxnRequest *txn = new_txn();
    Etcdserverpb__RangeRequest *range = add_range(txn);
    range->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD;
    range->keys_only = true;
    struct kv_txn_read read = {.request = txn, .arena = &bed.arena, .deferred.above_bytes = ABOVE_BYTES};
    while (kv_txn_read_step(bed.kv, &read, KV_BUDGET) == KV_MORE) {
    }
    struct kv_response *response = kv_response_start(&read.response->base, &read.deferred);
    while (kv_response_resolve(response, KV_BUDGET) == KV_MORE) {
    }
    uint8_t out[1000];
    size_t n;
    assert_int_equal(kv_response_read(response, out, sizeof out, &n), KV_MORE);
    assert_int_equal(n, sizeof out);
    kv_response_end(response);
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_read_of_a_txn_sees_only_the_writes_before_it),
        cmocka_unit_test(test_a_delete_returns_the_previous_pairs),
        cmocka_unit_test(test_reads_of_cold_records_are_deferred_halfway),
        cmocka_unit_test(test_a_member_that_does_not_respond_reads_nothing),
        cmocka_unit_test(test_slow_clients_share_a_limit_on_copies_of_records),
        cmocka_unit_test(test_a_sorted_read_is_not_sorted_again_to_be_sent),
    };
    return cmocka_run_group_tests(tests, NULL, free_requests);
}
