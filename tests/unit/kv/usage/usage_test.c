#include "base/random.h"
#include "kv/index/index.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *group_text(const char *key, size_t skip, unsigned parts)
{
    static char text[64];
    bool direct;
    struct bytes group = traffic_group(bytes_str(key), skip, parts, &direct);
    snprintf(text, sizeof text, "%.*s%s", (int)group.len, (const char *)group.data, direct ? "!" : "");
    return text;
}

static void test_a_group_is_a_kind_of_objects(void **state)
{
    (void)state;
    assert_string_equal(group_text("/registry/pods/ns/a", 0, 0), "/registry/pods/");
    assert_string_equal(group_text("/registry/kyverno.io/reports/ns/a", 0, 0), "/registry/kyverno.io/reports/");
    assert_string_equal(group_text("/registry/kyverno.io/a", 0, 0), "/registry/kyverno.io/!");
    assert_string_equal(group_text("registry/pods/a", 0, 0), "registry/pods/");
    assert_string_equal(group_text("//a//b/c", 0, 0), "//a//b/");
    assert_string_equal(group_text("/a.b/c/d", 0, 0), "/a.b/c/");
    assert_string_equal(group_text("plain", 0, 0), "!");
    assert_string_equal(group_text("/registry/pods/ns/a", 15, 1), "/registry/pods/ns/");
    assert_string_equal(group_text("/registry/pods/a", 15, 1), "/registry/pods/!");
}

struct sums {
    uint64_t keys, bytes;
    unsigned groups;
    char text[512];
};

static struct sums usage_of(struct kv *kv, const char *prefix, unsigned parts)
{
    struct sums sums = {0};
    struct kv_usage usage;
    struct kv_group group;
    kv_usage_begin(&usage, bytes_str(prefix), parts);
    while (kv_usage_next(kv, &usage, &group)) {
        size_t len = strlen(sums.text);
        sums.keys += group.keys;
        sums.bytes += group.bytes;
        sums.groups++;
        snprintf(sums.text + len, sizeof sums.text - len, "%.*s%s=%d ", (int)group.name.len,
                 (const char *)group.name.data, group.direct ? "!" : "", (int)group.keys);
    }
    kv_usage_end(&usage);
    return sums;
}

static void test_groups_have_their_live_keys(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    static const char *const keys[] = {"/r/pods/a/1", "/r/pods/a/2", "/r/pods/b/1", "/r/pods/z", "/r/x.io/kind/1",
                                       "/r/aaa",      "/r/zzz",      "/top",        "plain",     "plain2"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        kv_fixture_put(&bed, keys[i], "v", 0);
    }
    assert_string_equal(usage_of(bed.kv, "", 0).text, "/r/!=1 /r/pods/=4 /r/x.io/kind/=1 /r/!=1 /!=1 !=2 ");
    assert_string_equal(usage_of(bed.kv, "/r/pods/", 1).text, "/r/pods/a/=2 /r/pods/b/=1 /r/pods/!=1 ");
    assert_string_equal(usage_of(bed.kv, "/nothing", 0).text, "");
    kv_fixture_delete(&bed, "/r/pods/", kv_fixture_bytes("/r/pods0"));
    assert_string_equal(usage_of(bed.kv, "", 0).text, "/r/!=1 /r/pods/=0 /r/x.io/kind/=1 /r/!=1 /!=1 !=2 ");
    kv_fixture_close(&bed);
}

/* Whatever the names are: each live key is in exactly one piece. */
static void test_pieces_add_up(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct random random;
    random_seed(&random, 5);
    kv_fixture_open(&bed, &(struct kv_config){0});
    for (int i = 0; i < 600; i++) {
        char key[16];
        size_t len = 1 + random_below(&random, 10);
        for (size_t j = 0; j < len; j++) {
            key[j] = "/ab.\xff"[random_below(&random, 5)];
        }
        key[len] = '\0';
        kv_fixture_put(&bed, key, "v", 0);
    }
    uint64_t keys = kv_stats(bed.kv).keys;
    for (unsigned parts = 0; parts < 5; parts++) {
        assert_int_equal(usage_of(bed.kv, "", parts).keys, keys);
    }
    kv_fixture_close(&bed);
}

enum { MODEL_GROUPS = 7, MODEL_KEYS = 6000, MODEL_CHANGES = 30000 };

/* A flat list of all changes. Revision r is at position r. */
struct model {
    struct {
        unsigned key;
        uint64_t bytes;
        bool deleted;
        int64_t replaced_at; /* 0 = it is the key's newest */
    } changes[MODEL_CHANGES + 2];
    struct {
        int64_t newest, created, version;
    } keys[MODEL_KEYS];
    int64_t revision, compacted;
};

static void change_a_key(struct kv_fixture *bed, struct model *model, struct random *random)
{
    /* Three hot keys get histories of several chunks. The keys of odd groups lie directly in them. */
    unsigned k = (unsigned)random_below(random, random_below(random, 4) == 0 ? 3 : MODEL_KEYS);
    char key[32], value[300] = {0};
    snprintf(key, sizeof key, "/%u/%s%u", k % MODEL_GROUPS, k % MODEL_GROUPS % 2 ? "" : "kind/", k);
    int64_t revision = ++model->revision;
    bool deleted = model->keys[k].version > 0 && random_below(random, 3) == 0;
    Mvccpb__KeyValue record = MVCCPB__KEY_VALUE__INIT;
    record.key = kv_fixture_bytes(key);
    if (deleted) {
        kv_fixture_delete(bed, key, kv_fixture_bytes(""));
        model->keys[k].version = 0;
    } else {
        memset(value, 'v', random_below(random, sizeof value));
        kv_fixture_put(bed, key, value, 0);
        record.value = kv_fixture_bytes(value);
        record.version = ++model->keys[k].version;
        record.create_revision = model->keys[k].created = record.version == 1 ? revision : model->keys[k].created;
        record.mod_revision = revision;
    }
    size_t len = protobuf_c_message_get_packed_size(&record.base);
    model->changes[revision].key = k;
    model->changes[revision].bytes = len + (len < 128 ? 2 : 3);
    model->changes[revision].deleted = deleted;
    model->changes[model->keys[k].newest].replaced_at = revision;
    model->keys[k].newest = revision;
    kv_fixture_forget(bed);
}

static void expect_model(struct kv *kv, const struct model *model)
{
    uint64_t expected[MODEL_GROUPS][2] = {0}, actual[MODEL_GROUPS][2] = {0};
    for (int64_t r = 2; r <= model->revision; r++) {
        int64_t obsolete_at = model->changes[r].deleted ? r + 1 : model->changes[r].replaced_at;
        if (obsolete_at == 0 || obsolete_at > model->compacted) {
            expected[model->changes[r].key % MODEL_GROUPS][obsolete_at != 0] += model->changes[r].bytes;
        }
    }
    struct kv_usage usage;
    struct kv_group group;
    kv_usage_begin(&usage, bytes_str(""), 0);
    while (kv_usage_next(kv, &usage, &group)) {
        actual[group.name.data[1] - '0'][0] += group.bytes;
        actual[group.name.data[1] - '0'][1] += group.history_bytes;
    }
    kv_usage_end(&usage);
    for (size_t i = 0; i < MODEL_GROUPS; i++) {
        assert_int_equal(actual[i][0], expected[i][0]);
        assert_int_equal(actual[i][1], expected[i][1]);
    }
}

static void test_sizes_match_a_model_across_compactions_and_restarts(void **state)
{
    (void)state;
    static struct model model = {.revision = 1};
    struct kv_fixture bed;
    struct random random;
    random_seed(&random, 8);
    kv_fixture_open(&bed, &(struct kv_config){0});
    for (int round = 1; round <= 15; round++) {
        for (int i = 0; i < MODEL_CHANGES / 15; i++) {
            change_a_key(&bed, &model, &random);
        }
        expect_model(bed.kv, &model);
        if (round % 2 == 0) {
            model.compacted = model.revision - (int64_t)random_below(&random, 3000);
            assert_int_equal(kv_fixture_compact(&bed, model.compacted), 0);
        }
        kv_fixture_commit(&bed);
        if (round % 5 == 0) {
            kv_fixture_crash(&bed, 0);
        }
        kv_fixture_compact_run(&bed);
        expect_model(bed.kv, &model);
    }
    kv_fixture_close(&bed);
}

static void subtract_dropped(void *arg, const struct index_key *key, const struct index_change *change)
{
    ((uint64_t *)arg)[key->data[0] - 'a'] -= index_change_bytes(change);
}

static void test_sizes_are_exact_after_each_slice_of_a_compaction(void **state)
{
    (void)state;
    struct index *index = index_new();
    struct random random;
    uint64_t expected[2] = {0};
    const struct index_range halves[] = {{bytes_str("a"), bytes_str("b")}, {bytes_str("b"), bytes_of("", 1)}};
    random_seed(&random, 9);
    bool done = false;
    for (int64_t revision = 1; !done; revision++) {
        char name[16];
        unsigned k = (unsigned)random_below(&random, revision % 8 == 0 ? 2 : 10000);
        snprintf(name, sizeof name, "%c%u", "ab"[k % 2], k);
        bool live = random_below(&random, 10) == 0; /* most keys go, so that nodes merge */
        const struct index_change change = {revision, live, live, 0, (uint32_t)random_below(&random, 1 << 30)};
        index_put(index, index_find_for_put(index, bytes_str(name)), bytes_str(name), &change);
        expected[k % 2] += index_change_bytes(&change);
        done = revision > 20000 && index_compact(index, 19900, &(size_t){50}, subtract_dropped, expected);
        assert_int_equal(index_stored_bytes(index, &halves[0]), expected[0]);
        assert_int_equal(index_stored_bytes(index, &halves[1]), expected[1]);
    }
    index_check(index, true);
    index_free(index);
}

static void test_traffic_is_counted_by_group(void **state)
{
    (void)state;
    struct traffic *traffic = traffic_new(3);
    struct traffic_counts counts;
    traffic_wrote(traffic, bytes_str("/r/pods/a/1"), 10);
    traffic_wrote(traffic, bytes_str("/r/pods/b/1"), 20);
    traffic_wrote(traffic, bytes_str("/r/x"), 1);
    traffic_read(traffic, bytes_str("/r/pods/"), 100);
    assert_true(traffic_of(traffic, bytes_str("/r/pods/"), false, &counts));
    assert_int_equal(counts.writes, 2);
    assert_int_equal(counts.written_bytes, 30);
    assert_int_equal(counts.read_bytes, 100);
    assert_true(traffic_of(traffic, bytes_str("/r/"), false, &counts));
    assert_int_equal(counts.writes, 3);
    assert_true(traffic_of(traffic, bytes_str("/r/"), true, &counts));
    assert_int_equal(counts.writes, 1);
    assert_false(traffic_of(traffic, bytes_str("/r/pods/a/"), false, &counts));
    assert_true(traffic_of(traffic, (struct bytes){0}, false, &counts)); /* as a request without a prefix has it */
    assert_int_equal(counts.writes, 3);
    traffic_free(traffic);
}

/* Paths without end don't take memory without end, and leave the busy groups alone. */
static void test_busy_groups_stay(void **state)
{
    (void)state;
    struct traffic *traffic = traffic_new(3);
    struct traffic_counts counts;
    for (int i = 0; i < 20000; i++) {
        char key[32];
        snprintf(key, sizeof key, "/r/%d/x", i);
        traffic_wrote(traffic, bytes_str(key), 1);
        traffic_wrote(traffic, bytes_str("/r/pods/x"), 1);
    }
    traffic_of(traffic, bytes_str("/r/pods/"), false, &counts);
    assert_int_equal(counts.writes, 20000);
    traffic_free(traffic);
}

static void test_a_long_key_makes_no_long_group(void **state)
{
    (void)state;
    static char key[1 << 20];
    struct kv_fixture bed;
    struct traffic *traffic = traffic_new(3);
    uint64_t writes = 0;
    memset(key, 'a', sizeof key - 1);
    key[0] = key[2] = key[sizeof key - 3] = '/';
    kv_fixture_open(&bed, &(struct kv_config){.traffic = traffic});
    kv_fixture_put(&bed, key, "v", 0);
    assert_string_equal(usage_of(bed.kv, "", 0).text, "/a/!=1 ");
    assert_true(bytes_equal(traffic_busiest(traffic, &writes), bytes_str("/a/")));
    kv_fixture_close(&bed);
    traffic_free(traffic);
}

static void test_a_bulk_deletion_counts_each_key_in_its_group(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct traffic *traffic = traffic_new(3);
    struct traffic_counts counts;
    kv_fixture_open(&bed, &(struct kv_config){.traffic = traffic, .bulk_delete_keys = 2});
    kv_fixture_put(&bed, "/r/a/1", "v", 0);
    kv_fixture_put(&bed, "/r/b/1", "v", 0);
    kv_fixture_put(&bed, "/r/b/2", "v", 0);
    assert_int_equal(kv_fixture_delete(&bed, "/r/", kv_fixture_bytes("/r0")), 3);
    while (kv_bulk_deleting(bed.kv)) {
        kv_bulk_delete_step(bed.kv, KV_BUDGET);
    }
    assert_true(traffic_of(traffic, bytes_str("/r/b/"), false, &counts));
    assert_int_equal(counts.writes, 4);
    kv_fixture_close(&bed);
    traffic_free(traffic);
}

static void test_a_full_table_reports_dropped_counts(void **state)
{
    (void)state;
    struct traffic *traffic = traffic_new(3);
    struct traffic_counts before = {0}, counts;
    char key[32];
    for (unsigned i = 0; i < 5120; i++) {
        snprintf(key, sizeof key, "/r/%u/k", i % 512);
        traffic_wrote(traffic, bytes_str(key), 1);
    }
    for (unsigned i = 0; i < 100; i++) { /* two new groups must not keep replacing each other */
        traffic_of(traffic, bytes_str("/r/a/"), false, &before);
        traffic_wrote(traffic, bytes_str("/r/a/k"), 1);
        traffic_wrote(traffic, bytes_str("/r/b/k"), 1);
    }
    traffic_of(traffic, bytes_str("/r/a/"), false, &counts);
    assert_int_equal(counts.writes, 100);
    assert_int_equal(counts.resets, before.resets);
    traffic_of(traffic, bytes_str("/r/0/"), false, &counts);
    assert_int_equal(counts.resets, 2);
    traffic_of(traffic, bytes_str(""), false, &counts);
    assert_int_equal(counts.writes, 5320);
    assert_int_equal(counts.resets, 0);
    traffic_free(traffic);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_group_is_a_kind_of_objects),
        cmocka_unit_test(test_groups_have_their_live_keys),
        cmocka_unit_test(test_pieces_add_up),
        cmocka_unit_test(test_sizes_match_a_model_across_compactions_and_restarts),
        cmocka_unit_test(test_sizes_are_exact_after_each_slice_of_a_compaction),
        cmocka_unit_test(test_a_full_table_reports_dropped_counts),
        cmocka_unit_test(test_traffic_is_counted_by_group),
        cmocka_unit_test(test_busy_groups_stay),
        cmocka_unit_test(test_a_long_key_makes_no_long_group),
        cmocka_unit_test(test_a_bulk_deletion_counts_each_key_in_its_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
