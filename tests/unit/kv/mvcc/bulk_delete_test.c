/* A deletion of very many keys: decided at once, carried out beside what comes behind it. */
#include "base/check.h"
#include "tests/support/kv_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEYS 300

static const struct kv_config purging = {.bulk_delete_keys = KEYS};

static void fill(struct kv_fixture *bed, const struct kv_config *config)
{
    char key[8];
    kv_fixture_open(bed, config);
    kv_fixture_put(bed, "a", "before", 0);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "k%03u", i);
        kv_fixture_put(bed, key, "v", 0);
    }
    kv_fixture_put(bed, "z", "behind", 0);
    kv_fixture_commit(bed);
}

static int64_t count(struct kv_fixture *bed, const char *key, const char *end, int64_t revision)
{
    int error;
    Etcdserverpb__RangeRequest *request = kv_fixture_range_request(bed, key, kv_fixture_bytes(end));
    request->revision = revision;
    const Etcdserverpb__RangeResponse *response = kv_fixture_range(bed, request, &error);
    assert_int_equal(error, 0);
    assert_int_equal(response->count, response->n_kvs);
    request->count_only = true;
    assert_int_equal(kv_fixture_range(bed, request, &error)->count, response->count);
    return response->count;
}

static void test_it_is_over_for_everybody_before_it_is_carried_out(void **state)
{
    (void)state;
    struct kv_fixture bed;
    fill(&bed, &purging);
    int64_t before = kv_revision(bed.kv);
    assert_int_equal(kv_fixture_delete(&bed, "k", kv_fixture_bytes("l")), KEYS);
    for (unsigned steps = 0; steps < 6; steps++) {
        assert_true(kv_bulk_deleting(bed.kv));
        assert_int_equal(count(&bed, "k", "l", 0), 0);
        assert_int_equal(count(&bed, "a", "zz", 0), 2);
        assert_int_equal(count(&bed, "k100", "zz", 0), 1);
        assert_int_equal(count(&bed, "a", "k200", 0), 1);
        assert_int_equal(count(&bed, "a", "zz", before), KEYS + 2);
        assert_int_equal(count(&bed, "k100", "k200", before), 100);
        assert_int_equal(kv_stats(bed.kv).keys, 2);
        kv_fixture_put(&bed, steps % 2 == 0 ? "a" : "z", "meanwhile", 0); /* does not wait */
        kv_bulk_delete_step(bed.kv, KEYS / 10);
    }
    kv_fixture_put(&bed, "k007", "again", 0); /* does: its history has to be there */
    assert_false(kv_bulk_deleting(bed.kv));
    assert_int_equal(count(&bed, "k", "l", 0), 1);
    assert_int_equal(count(&bed, "k", "l", before + 1), 0);
    kv_fixture_close(&bed);
}

/* The same log, with and without. */
static void change_all(struct kv_fixture *bed)
{
    kv_fixture_delete(bed, "k", kv_fixture_bytes("l"));
    kv_fixture_put(bed, "a", "meanwhile", 0);
    kv_fixture_delete(bed, "z", (ProtobufCBinaryData){0});
    kv_fixture_put(bed, "k1", "again", 0);
    kv_fixture_commit(bed);
}

static void test_the_store_is_the_same(void **state)
{
    (void)state;
    struct kv_fixture one, other;
    struct kv_hash_result a, b;
    fill(&one, &purging);
    fill(&other, NULL);
    change_all(&one);
    change_all(&other);
    for (int64_t revision = KEYS; revision <= kv_revision(one.kv); revision++) {
        assert_int_equal(kv_fixture_hashkv(&one, revision, &a), 0);
        assert_int_equal(kv_fixture_hashkv(&other, revision, &b), 0);
        assert_int_equal(a.hash, b.hash);
    }
    assert_int_equal(kv_revision(one.kv), kv_revision(other.kv));
    assert_int_equal(kv_stats(one.kv).revisions, kv_stats(other.kv).revisions);
    kv_fixture_close(&one);
    kv_fixture_close(&other);
}

static void test_a_crash_in_the_middle_is_made_good_by_the_log(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct backend_batch batch;
    fill(&bed, &purging);
    uint64_t stored = kv_stats(bed.kv).stored_index;
    kv_fixture_delete(&bed, "k", kv_fixture_bytes("l"));
    kv_fixture_put(&bed, "a", "meanwhile", 0);
    kv_bulk_delete_step(bed.kv, KEYS / 2);
    assert_false(kv_batch_close(bed.kv, &batch)); /* all of it or nothing */
    kv_fixture_crash(&bed, 0);
    assert_int_equal(kv_applied_index(bed.kv), stored);
    assert_int_equal(count(&bed, "k", "l", 0), KEYS);
    kv_fixture_replay(&bed);
    assert_int_equal(count(&bed, "k", "l", 0), 0);
    kv_fixture_commit(&bed);
    kv_fixture_crash(&bed, 0);
    assert_int_equal(count(&bed, "a", "zz", 0), 2);
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_is_over_for_everybody_before_it_is_carried_out),
        cmocka_unit_test(test_the_store_is_the_same),
        cmocka_unit_test(test_a_crash_in_the_middle_is_made_good_by_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
