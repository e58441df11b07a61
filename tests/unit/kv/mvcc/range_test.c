/* Ranges of more keys than the model test has: their order, and the work that they take. */
#include "base/random.h"
#include "kv/mvcc/op.h"
#include "kv/mvcc/range.h"
#include "kv/mvcc/range_sort.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define TARGET(name) ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__##name
#define ORDER(name) ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__##name

enum { KEYS = 3000, LONG_BYTES = 10 * KV_BUDGET_BYTES, READ_COST = 14 };

static const char *key_name(struct kv_fixture *bed, uint64_t i)
{
    return arena_printf(&bed->arena, "k%04u", (unsigned)i);
}

static Etcdserverpb__RangeRequest *all_keys(struct kv_fixture *bed)
{
    return kv_fixture_range_request(bed, "k", kv_fixture_bytes("l"));
}

static Etcdserverpb__RangeResponse *get(struct kv_fixture *bed, const Etcdserverpb__RangeRequest *request)
{
    int error;
    Etcdserverpb__RangeResponse *response = kv_fixture_range(bed, request, &error);
    assert_int_equal(error, 0);
    return response;
}

/* --- order -------------------------------------------------------------------------------------------------------- */

/* The values are mostly zero bytes, so that many are equal, start alike, or differ only in length. */
static void put_random(struct kv_fixture *bed, struct random *random)
{
    uint8_t value[80] = {0};
    for (size_t i = 0; i < sizeof value; i += 7 + i % 2) {
        value[i] = random_below(random, 5) == 0 ? UINT8_MAX : 0;
    }
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    int error;
    put.key = kv_fixture_bytes(key_name(bed, random_below(random, KEYS)));
    put.value = (ProtobufCBinaryData){random_below(random, sizeof value), value};
    request.put = &put;
    assert_non_null(kv_fixture_apply(bed, &request, &error));
}

static const Etcdserverpb__RangeRequest *sorting;

static int compare_pairs(const void *left, const void *right)
{
    const Mvccpb__KeyValue *a = *(Mvccpb__KeyValue *const *)left, *b = *(Mvccpb__KeyValue *const *)right;
    const int orders[] = {
        [TARGET(KEY)] = bytes_compare(pb_bytes(a->key), pb_bytes(b->key)),
        [TARGET(VERSION)] = (int)(a->version - b->version),
        [TARGET(CREATE)] = (int)(a->create_revision - b->create_revision),
        [TARGET(MOD)] = (int)(a->mod_revision - b->mod_revision),
        [TARGET(VALUE)] = bytes_compare(pb_bytes(a->value), pb_bytes(b->value)),
    };
    int order = orders[sorting->sort_target];
    return order == 0 ? orders[TARGET(KEY)] : sorting->sort_order == ORDER(DESCEND) ? -order : order;
}

static void check_order(struct kv_fixture *bed, Etcdserverpb__RangeRequest *request)
{
    static const size_t limits[] = {0, 1, 10, 100, 1500, KEYS};
    Etcdserverpb__RangeRequest *plain = kv_fixture_range_request(bed, "k", request->range_end);
    plain->revision = request->revision;
    Etcdserverpb__RangeResponse *expected = get(bed, plain);
    size_t count = 0;
    for (size_t i = 0; i < expected->n_kvs; i++) {
        if (expected->kvs[i]->mod_revision >= request->min_mod_revision) {
            expected->kvs[count++] = expected->kvs[i];
        }
    }
    sorting = request;
    qsort(expected->kvs, count, sizeof expected->kvs[0], compare_pairs);
    for (size_t l = 0; l < sizeof limits / sizeof limits[0]; l++) {
        request->limit = (int64_t)limits[l];
        const Etcdserverpb__RangeResponse *got = get(bed, request);
        assert_int_equal(got->count, expected->count);
        assert_int_equal(got->more, limits[l] != 0 && limits[l] < count);
        assert_int_equal(got->n_kvs, got->more ? limits[l] : count);
        for (size_t i = 0; i < got->n_kvs; i++) {
            assert_int_equal(got->kvs[i]->mod_revision, expected->kvs[i]->mod_revision);
        }
    }
}

static void test_every_order_and_limit_matches_a_plain_sort(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct random random;
    const ProtobufCBinaryData ends[] = {kv_fixture_bytes("l"), kv_fixture_bytes("k2900"), {1, (uint8_t *)""}};
    random_seed(&random, 1);
    kv_fixture_open(&bed, NULL);
    kv_fixture_put(&bed, "a", "outside", 0);
    for (int i = 0; i < 2 * KEYS; i++) {
        put_random(&bed, &random);
    }
    kv_fixture_delete(&bed, "k1000", kv_fixture_bytes("k1200"));
    kv_fixture_commit(&bed);
    for (unsigned i = 0; i < 5 * 2 * 3; i++) { /* the three numbers are coprime, so every combination occurs */
        Etcdserverpb__RangeRequest *request = kv_fixture_range_request(&bed, "k", ends[i % 3]);
        request->sort_target = i % 5;
        request->sort_order = i % 2 == 0 ? ORDER(ASCEND) : ORDER(DESCEND);
        request->revision = i % 3 == 1 ? KEYS : 0;
        request->min_mod_revision = i % 3 == 2 ? KEYS : 0;
        bed.budget = 1 + random_below(&random, 100);
        check_order(&bed, request);
        assert_int_equal(bed.kv->kept_bytes, 0);
        if (request->sort_target == TARGET(VALUE)) {
            bed.kv->kept_bytes = (16 << 20) - 2000; /* other ranges leave room for few copies */
            check_order(&bed, request);
            bed.kv->kept_bytes = 0;
        }
        kv_fixture_forget(&bed);
    }
    kv_fixture_close(&bed);
}

/* Uses transactions, because the fixture checks the whole store after every 32nd entry. */
static void put_shuffled_numbers(struct kv_fixture *bed, unsigned count)
{
    enum { PER_TXN = 100 };
    Etcdserverpb__PutRequest puts[PER_TXN];
    Etcdserverpb__RequestOp ops[PER_TXN], *list[PER_TXN];
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    txn.success = list;
    for (unsigned i = 0; i < count; i++) {
        const unsigned n = i * 7919 % count;
        const size_t at = txn.n_success++;
        etcdserverpb__put_request__init(&puts[at]);
        puts[at].key = kv_fixture_bytes(key_name(bed, i));
        puts[at].value = kv_fixture_bytes(arena_printf(&bed->arena, "%05u%030u", n / 100, n));
        etcdserverpb__request_op__init(&ops[at]);
        ops[at].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        ops[at].request_put = &puts[at];
        list[at] = &ops[at];
        if (txn.n_success == PER_TXN || i + 1 == count) {
            int error;
            assert_non_null(kv_fixture_txn(bed, &txn, &error));
            kv_fixture_forget(bed);
            txn.n_success = 0;
        }
    }
}

static void test_the_best_values_of_several_batches_are_merged(void **state)
{
    (void)state;
    enum { MANY = 70000, LIMIT = 600 };
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    put_shuffled_numbers(&bed, MANY);
    Etcdserverpb__RangeRequest *request = all_keys(&bed);
    request->sort_target = TARGET(VALUE);
    request->sort_order = ORDER(ASCEND);
    request->limit = LIMIT;
    const Etcdserverpb__RangeResponse *got = get(&bed, request);
    assert_int_equal(got->n_kvs, LIMIT);
    for (unsigned n = 0; n < LIMIT; n++) {
        assert_memory_equal(got->kvs[n]->value.data, arena_printf(&bed.arena, "%05u%030u", n / 100, n), 35);
    }
    kv_fixture_close(&bed);
}

/* --- work --------------------------------------------------------------------------------------------------------- */

/* The budget that it takes to resolve the range. */
static size_t cost(struct kv_fixture *bed, const Etcdserverpb__RangeRequest *request)
{
    struct kv_range range;
    size_t budget = SIZE_MAX;
    assert_int_equal(kv_range_start(bed->kv, request, &range), 0);
    range_allow_waiting(&range);
    assert_int_equal(range_resolve(&range, &budget), KV_DONE);
    kv_range_end(&range);
    return SIZE_MAX - budget;
}

static void fill(struct kv_fixture *bed, int value_bytes, unsigned different_values, int64_t lease)
{
    for (unsigned i = 0; i < KEYS; i++) {
        const char *value = arena_printf(&bed->arena, "%0*u", value_bytes, i * 7 % different_values);
        kv_fixture_put(bed, key_name(bed, i), value, lease);
    }
}

static void test_values_that_start_alike_or_are_equal_are_read_once(void **state)
{
    (void)state;
    for (unsigned different = 1; different <= KEYS; different *= KEYS) {
        struct kv_fixture bed;
        kv_fixture_open(&bed, NULL);
        fill(&bed, LONG_BYTES, different, 0);
        Etcdserverpb__RangeRequest *request = all_keys(&bed);
        request->sort_target = TARGET(VALUE);
        request->sort_order = ORDER(ASCEND);
        assert_in_range(cost(&bed, request), KEYS * READ_COST, KEYS * (READ_COST + 6));
        request->limit = 10;
        assert_in_range(cost(&bed, request), KEYS * READ_COST, KEYS * (READ_COST + 3));
        kv_fixture_close(&bed);
    }
}

static void test_values_that_tie_in_many_fields_are_read_twice(void **state)
{
    (void)state;
    enum { FIELDS = 10, FIELD_BYTES = 30, VALUES = 1 << FIELDS };
    uint8_t value[FIELDS * FIELD_BYTES] = {0};
    size_t kept_bytes = 0, budget = SIZE_MAX, reads = 0;
    struct range_items list = {0};
    struct range_sort sort = {.by_value = true, .limit = UINT64_MAX, .kept_bytes = &kept_bytes};
    random_seed(&sort.random, 1);
    for (uint32_t i = 0; i < VALUES; i++) {
        range_items_add(&list, &(struct range_item){.position = i, .len = sizeof value});
    }
    for (range_sort_begin(&sort, &list); range_sort_step(&sort, &budget) == RANGE_SORT_VALUE; reads++) {
        for (size_t field = 0; field < FIELDS; field++) {
            value[field * FIELD_BYTES] = list.items[sort.at].position >> field & 1;
        }
        range_sort_rank_value(&sort, bytes_of(value, sizeof value));
    }
    assert_in_range(reads, VALUES, 2 * VALUES);
    range_sort_free(&sort);
    range_items_free(&list);
}

static void test_a_limit_saves_the_work_beyond_it(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    fill(&bed, 1, 1, 0);
    Etcdserverpb__RangeRequest *request = all_keys(&bed);
    request->limit = 1;
    request->min_mod_revision = 1;
    assert_in_range(cost(&bed, request), 1, 3);
    request->sort_order = ORDER(DESCEND);
    assert_in_range(cost(&bed, request), 1, 3);
    request->sort_target = TARGET(CREATE);
    assert_in_range(cost(&bed, request), KEYS, 2 * KEYS);
    kv_fixture_close(&bed);
}

/* --- leases at old revisions -------------------------------------------------------------------------------------- */

static void open_with_leases(struct kv_fixture *bed)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    int error;
    kv_fixture_open(bed, NULL);
    for (grant.id = 1, grant.ttl = 60; grant.id <= 2; grant.id++) {
        Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
        request.lease_grant = &grant;
        assert_non_null(kv_fixture_apply(bed, &request, &error));
    }
}

static void test_old_keys_that_kept_their_lease_are_listed_without_their_records(void **state)
{
    (void)state;
    for (int64_t lease = 0; lease <= 1; lease++) {
        struct kv_fixture bed;
        open_with_leases(&bed);
        fill(&bed, 1, 1, lease);
        Etcdserverpb__RangeRequest *request = all_keys(&bed);
        request->keys_only = true;
        request->revision = bed.kv->revision;
        size_t when_current = cost(&bed, request);
        fill(&bed, 1, 1, lease);
        assert_int_equal(cost(&bed, request), when_current);
        kv_fixture_close(&bed);
    }
}

static void check_leases(struct kv_fixture *bed, int64_t revision)
{
    Etcdserverpb__RangeRequest *request = all_keys(bed);
    request->revision = revision;
    const Etcdserverpb__RangeResponse *expected = get(bed, request);
    request->keys_only = true;
    const Etcdserverpb__RangeResponse *got = get(bed, request);
    assert_int_equal(got->n_kvs, expected->n_kvs);
    for (size_t i = 0; i < got->n_kvs; i++) {
        assert_int_equal(got->kvs[i]->lease, expected->kvs[i]->lease);
    }
}

/* There is a key for each sequence of deletes and puts, with lease 1, lease 2 or none. */
static void test_old_keys_have_the_lease_of_their_record(void **state)
{
    (void)state;
    enum { ROUNDS = 5, DELETE = 3 };
    struct kv_fixture bed;
    int64_t revisions[ROUNDS];
    open_with_leases(&bed);
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (unsigned i = 0; i < 1U << 2 * ROUNDS; i++) {
            unsigned action = i >> 2 * round & 3;
            if (action == DELETE) {
                kv_fixture_delete(&bed, key_name(&bed, i), (ProtobufCBinaryData){0});
            } else {
                kv_fixture_put(&bed, key_name(&bed, i), "v", action);
            }
        }
        revisions[round] = bed.kv->revision;
        if (round == 1) {
            kv_fixture_commit(&bed);
            kv_fixture_crash(&bed, 0);
        }
        for (unsigned i = 0; i <= round; i++) {
            check_leases(&bed, revisions[i]);
        }
    }
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_order_and_limit_matches_a_plain_sort),
        cmocka_unit_test(test_the_best_values_of_several_batches_are_merged),
        cmocka_unit_test(test_values_that_start_alike_or_are_equal_are_read_once),
        cmocka_unit_test(test_values_that_tie_in_many_fields_are_read_twice),
        cmocka_unit_test(test_a_limit_saves_the_work_beyond_it),
        cmocka_unit_test(test_old_keys_that_kept_their_lease_are_listed_without_their_records),
        cmocka_unit_test(test_old_keys_have_the_lease_of_their_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
