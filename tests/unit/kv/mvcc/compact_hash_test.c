/* The hash of a compaction against the rule as etcd has it, row by row; and what it reads for it. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/random.h"
#include "tests/support/kv_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEYS 3000

struct rule {
    int64_t revision, previous;
    int64_t newest[KEYS]; /* of each key up to the compaction's revision; 0 = it is dead, or was never there */
    bool any;
    bool noting;
    uint32_t hash;
};

static unsigned name_read(struct bytes key)
{
    unsigned n = 0;
    for (size_t i = 0; i < key.len; i++) {
        n = n * 10 + key.data[i] - '0';
    }
    assert_in_range(n, 0, KEYS - 1);
    return n;
}

static bool visit(void *arg, struct bytes key, struct bytes value)
{
    struct rule *rule = arg;
    struct revision revision;
    struct row_fields fields;
    bool tombstone;
    assert_int_equal(row_revision_get(key, &revision, &tombstone), 0);
    assert_int_equal(row_decode(value, &fields), 0);
    unsigned n = name_read(fields.key);
    if (revision.main > rule->revision) {
        return false;
    }
    if (rule->noting) {
        rule->newest[n] = tombstone && revision.main < rule->revision ? 0 : revision.main;
        return true;
    }
    bool lives_on = !rule->any || rule->newest[n] == revision.main;
    if (revision.main > rule->previous || (lives_on && !(tombstone && revision.main == rule->previous))) {
        rule->hash = crc32c(crc32c(rule->hash, key.data, key.len), value.data, value.len);
    }
    return true;
}

static uint32_t by_the_rule(struct backend_read *view, int64_t revision, int64_t previous)
{
    static struct rule rule;
    rule = (struct rule){.revision = revision, .previous = previous, .noting = true, .hash = crc32c(0, "key", 3)};
    assert_int_equal(backend_scan(view, BACKEND_KEY, (struct bytes){0}, visit, &rule), 0);
    for (unsigned i = 0; i < KEYS; i++) {
        rule.any = rule.any || rule.newest[i] != 0;
    }
    rule.noting = false;
    assert_int_equal(backend_scan(view, BACKEND_KEY, (struct bytes){0}, visit, &rule), 0);
    return rule.hash;
}

/* Compacts, and compares the hash. Returns how many rows were read for it, about. */
static size_t compact(struct kv_fixture *bed, int64_t revision)
{
    enum { ROWS = 50 };
    int64_t previous = kv_compact_revision(bed->kv);
    struct backend_read *view;
    size_t steps = 1;
    assert_int_equal(kv_fixture_compact(bed, revision), 0);
    kv_fixture_commit(bed);
    while (kv_compact_state(bed->kv) == KV_COMPACT_RUN) {
        kv_compact_step(bed->kv, 100);
    }
    assert_int_equal(kv_compact_state(bed->kv), KV_COMPACT_HASH);
    assert_int_equal(backend_view_open(bed->backend, &view), 0);
    struct kv_hash *hash = kv_compact_hash(bed->kv, view);
    int progress;
    while ((progress = kv_hash_step(hash, ROWS)) == KV_MORE) {
        steps++;
    }
    assert_int_equal(progress, KV_DONE);
    assert_int_equal(kv_hash_result(hash).hash, by_the_rule(view, revision, previous));
    kv_compact_hashed(bed->kv, true, kv_hash_result(hash).hash);
    kv_hash_free(hash);
    backend_view_close(view);
    kv_fixture_compact_run(bed);
    kv_fixture_forget(bed);
    return steps * ROWS;
}

static char *name_of(unsigned n)
{
    static char key[8];
    snprintf(key, sizeof key, "%05u", n);
    return key;
}

static void change_some(struct kv_fixture *bed, struct random *r, unsigned changes)
{
    for (unsigned i = 0; i < changes; i++) {
        char *key = name_of((unsigned)random_below(r, KEYS));
        if (random_below(r, 3) == 0) {
            char end[8];
            snprintf(end, sizeof end, "%05u", (unsigned)atoi(key) + 1 + (unsigned)random_below(r, 40));
            kv_fixture_delete(bed, key, kv_fixture_bytes(end));
        } else {
            kv_fixture_put(bed, key, random_below(r, 2) ? "short" : "a value that is a little longer", 0);
        }
        kv_fixture_forget(bed);
    }
}

static void test_a_hash_is_what_etcd_makes_of_all_rows(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct random r;
    random_seed(&r, 11);
    kv_fixture_open(&bed, NULL);
    for (unsigned round = 0; round < 40; round++) {
        change_some(&bed, &r, 1 + (unsigned)random_below(&r, round % 4 == 0 ? 1500 : 60));
        int64_t first = kv_compact_revision(bed.kv) + 1, last = kv_revision(bed.kv);
        first = first < 1 ? 1 : first;
        compact(&bed,
                random_below(&r, 3) == 0 ? last : first + (int64_t)random_below(&r, (uint64_t)(last - first + 1)));
        if (round % 13 == 12) { /* nothing lives on; in the next round neither */
            kv_fixture_delete(&bed, "0", kv_fixture_bytes("9"));
            compact(&bed, kv_revision(bed.kv));
            kv_fixture_put(&bed, "00001", "again", 0);
            kv_fixture_delete(&bed, "00001", (ProtobufCBinaryData){0});
            kv_fixture_put(&bed, "00002", "late", 0);
            compact(&bed, kv_revision(bed.kv) - 1);
        }
        if (round % 10 == 9) {
            kv_fixture_crash(&bed, 0);
        }
    }
    kv_fixture_close(&bed);
}

static void test_a_second_compaction_reads_only_what_changed(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    for (unsigned i = 0; i < KEYS; i++) {
        kv_fixture_put(&bed, name_of(i), "v", 0);
    }
    assert_true(compact(&bed, kv_revision(bed.kv)) >= KEYS);
    for (unsigned round = 0; round < 3; round++) {
        kv_fixture_put(&bed, name_of(KEYS / 2), "w", 0);
        kv_fixture_delete(&bed, name_of(5 + round), (ProtobufCBinaryData){0});
        assert_true(compact(&bed, kv_revision(bed.kv)) < KEYS / 5);
    }
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_hash_is_what_etcd_makes_of_all_rows),
        cmocka_unit_test(test_a_second_compaction_reads_only_what_changed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
