/* The index against a dumb twin: an array of all changes in the order in which they came. */
#include "base/check.h"
#include "base/random.h"
#include "kv/index/index.h"
#include "kv/index/index_tree.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEYS 400

struct change {
    unsigned key;
    int64_t main;
    struct index_change change;
    bool dropped;
};

struct model {
    struct index *index;
    char keys[KEYS][40];
    struct change *changes;
    size_t count, capacity;
    int64_t main, compacted;
};

static void model_keys(struct model *m, struct random *r)
{
    for (unsigned i = 0; i < KEYS; i++) {
        const char *head = random_below(r, 3) == 0 ? "/registry/pods/default/" : "/r";
        snprintf(m->keys[i], sizeof m->keys[i], "%s%llu/%u", head, (unsigned long long)random_below(r, 100000), i);
    }
}

static const struct change *model_at(const struct model *m, unsigned key, int64_t main)
{
    const struct change *found = NULL;
    for (size_t i = 0; i < m->count; i++) {
        if (m->changes[i].key == key && m->changes[i].main <= main) {
            found = &m->changes[i];
        }
    }
    return found;
}

static bool model_live(const struct change *c)
{
    return c != NULL && index_change_live(&c->change);
}

static struct bytes key_bytes(const struct model *m, unsigned key)
{
    return bytes_str(m->keys[key]);
}

static void model_change(struct model *m, struct random *r)
{
    unsigned k = (unsigned)random_below(r, KEYS);
    struct index_key *key = index_find(m->index, key_bytes(m, k));
    struct index_change change = {.main = ++m->main, .len = 20 + (uint32_t)random_below(r, 200)};
    bool live = key != NULL && index_change_live(&key->newest);
    if (!live || random_below(r, 4) > 0) {
        index_next(key, change.main, &change.created, &change.version);
    }
    index_put(m->index, key, key_bytes(m, k), &change);
    if (m->count == m->capacity) {
        m->capacity = m->capacity == 0 ? 64 : m->capacity * 2;
        m->changes = mem_realloc(m->changes, m->capacity * sizeof m->changes[0]);
    }
    m->changes[m->count++] = (struct change){k, change.main, change, false};
}

static int compare_text(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void expect_counts(struct model *m, struct random *r)
{
    struct bytes a = key_bytes(m, (unsigned)random_below(r, KEYS)), b = key_bytes(m, (unsigned)random_below(r, KEYS));
    struct index_range range = {a, random_below(r, 5) == 0 ? bytes_of("", 1) : b};
    range.end = random_below(r, 7) == 0 ? (struct bytes){0} : range.end;
    int64_t main = m->compacted + (int64_t)random_below(r, (uint64_t)(m->main - m->compacted + 1));
    uint64_t live = 0, bytes = 0, then = 0, limit = random_below(r, 60), limited = 0, limited_bytes = 0;
    for (unsigned k = 0; k < KEYS; k++) {
        if (!index_range_has(&range, key_bytes(m, k))) {
            continue;
        }
        const struct change *now = model_at(m, k, m->main);
        if (model_live(now)) {
            live++;
            bytes += index_change_bytes(&now->change);
            limited_bytes += limited < limit ? index_change_bytes(&now->change) : 0;
            limited += limited < limit;
        }
        then += model_live(model_at(m, k, main));
    }
    struct index_sum sum = index_measure(m->index, &range), first = index_measure_first(m->index, &range, limit);
    assert_int_equal(sum.keys, live);
    assert_int_equal(sum.bytes, bytes);
    assert_int_equal(first.keys, limited);
    assert_int_equal(first.bytes, limited_bytes);
    struct index_count count = {0};
    enum index_counted counted;
    do {
        size_t budget = 1 + random_below(r, 100);
        counted = index_count_at(m->index, &range, main, &count, &budget);
    } while (counted == INDEX_COUNT_MORE);
    if (counted == INDEX_COUNT_DONE) {
        assert_int_equal(count.keys, then);
    }
    struct index_walk walk;
    uint64_t walked = 0;
    index_walk_range(&walk, m->index, &range);
    for (struct index_key *key; (key = index_walk_next(&walk)) != NULL;) {
        walked += index_at(m->index, key, main) != NULL;
        if (random_below(r, 10) == 0) {
            index_walk_pause(&walk);
        }
    }
    index_walk_end(&walk);
    assert_int_equal(walked, then);
}

static void drop(void *arg, const struct index_key *key, const struct index_change *change)
{
    (void)key;
    struct model *m = arg;
    for (size_t i = 0; i < m->count; i++) {
        if (m->changes[i].main == change->main) {
            assert_false(m->changes[i].dropped);
            m->changes[i].dropped = true;
        }
    }
}

/* The rule as mvcc.md has it, for each change by itself. */
static bool survives(const struct model *m, const struct change *c, int64_t at)
{
    return c->main > at || (model_at(m, c->key, at) == c && (index_change_live(&c->change) || c->main == at));
}

static void compact(struct model *m, struct random *r)
{
    int64_t at = m->compacted + (int64_t)random_below(r, (uint64_t)(m->main - m->compacted + 1));
    size_t budget;
    do {
        budget = 1 + random_below(r, 20);
        if (random_below(r, 3) == 0) {
            model_change(m, r); /* newer than what is compacted */
        }
    } while (!index_compact(m->index, at, &budget, drop, m));
    m->compacted = at;
    size_t kept = 0;
    for (size_t i = 0; i < m->count; i++) {
        assert_int_equal(m->changes[i].dropped, !survives(m, &m->changes[i], at));
    }
    for (size_t i = 0; i < m->count; i++) {
        if (!m->changes[i].dropped) {
            m->changes[kept++] = m->changes[i];
        }
    }
    m->count = kept;
    assert_int_equal(index_revisions(m->index), kept);
}

static void reload(struct model *m)
{
    struct index_loader *loader = index_load_begin();
    for (size_t i = 0; i < m->count; i++) {
        struct bytes key = key_bytes(m, m->changes[i].key);
        index_load_add(loader, key, index_hash(key), &m->changes[i].change);
    }
    index_free(m->index);
    m->index = index_load_end(loader);
}

static void tree_of(const struct model *m)
{
    index_check(m->index, true);
}

static void run_model(uint64_t seed)
{
    struct random r;
    struct model m = {.main = 1, .compacted = 0, .index = index_new()};
    random_seed(&r, seed);
    model_keys(&m, &r);
    qsort(m.keys, KEYS, sizeof m.keys[0], compare_text);
    for (unsigned i = 0; i < 3000; i++) {
        model_change(&m, &r);
        if (i % 50 == 0) {
            expect_counts(&m, &r);
            tree_of(&m);
        }
        if (random_below(&r, 400) == 0) {
            compact(&m, &r);
            tree_of(&m);
        }
        if (random_below(&r, 500) == 0) {
            reload(&m);
            tree_of(&m);
        }
    }
    index_free(m.index);
    free(m.changes);
}

static void test_index_agrees_with_a_plain_array(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        run_model(seed);
    }
}

/* A compaction takes them out in the order in which they got a history, or in the reverse one. */
static void kill_in_any_order(struct index *index, struct random *r, unsigned order)
{
    struct index_range all = {{0}, bytes_of("", 1)};
    struct index_walk walk;
    size_t count = 0;
    struct index_key *key, **keys = mem_alloc(index_keys(index) * sizeof(struct index_key *));
    index_walk_range(&walk, index, &all);
    while ((key = index_walk_next(&walk)) != NULL) {
        keys[count++] = key;
    }
    for (size_t i = 0; i < count; i++) {
        size_t other = order == 0 ? i : i + random_below(r, count - i);
        struct index_change dead = {.main = 40000, .len = 5};
        index_put(index, keys[other], (struct bytes){0}, &dead);
        keys[other] = keys[i];
    }
    free(keys);
}

static void test_tree_of_many_keys_grows_and_shrinks_in_any_order(void **state)
{
    (void)state;
    struct random r;
    random_seed(&r, 7);
    for (unsigned order = 0; order < 3; order++) {
        struct index *index = index_new();
        char text[32];
        for (unsigned i = 0; i < 30000; i++) {
            unsigned n = order == 0 ? i : order == 1 ? 30000 - i : (unsigned)random_below(&r, 1000000);
            snprintf(text, sizeof text, "key-%08u", n);
            struct index_key *key = index_find(index, bytes_str(text));
            struct index_change change = {.main = (int64_t)i + 2, .len = 10};
            index_next(key, change.main, &change.created, &change.version);
            index_put(index, key, bytes_str(text), &change);
        }
        index_check(index, true);
        kill_in_any_order(index, &r, order);
        struct model m = {0};
        size_t budget;
        do {
            index_check(index, true);
            budget = 3000;
        } while (!index_compact(index, 50000, &budget, drop, &m));
        assert_int_equal(index_keys(index), 0);
        index_free(index);
    }
}

/* Paths that share most of their bytes, keys that are the beginning of others, zeroes at an end, all in no order. */
static size_t any_key(struct random *r, uint8_t out[64])
{
    static const char *const parts[] = {"/registry/", "pods/", "leases/",    "kube-system/",
                                        "a",          "ab",    "0000000000", "\xff"};
    size_t len = 0;
    for (uint64_t n = 1 + random_below(r, 4); n > 0; n--) {
        const char *part = parts[random_below(r, 8)];
        memcpy(out + len, part, strlen(part));
        len += strlen(part);
    }
    for (uint64_t n = random_below(r, 8); n > 0; n--) {
        out[len++] = (uint8_t)(random_below(r, 3) == 0 ? 0 : '0' + random_below(r, 10));
    }
    return len;
}

static void test_loading_brings_keys_of_any_shape_into_order(void **state)
{
    (void)state;
    struct random r;
    random_seed(&r, 11);
    struct index_loader *loader = index_load_begin();
    for (int64_t i = 1; i <= 100000; i++) {
        uint8_t text[64];
        struct bytes key = bytes_of(text, any_key(&r, text));
        struct index_change change = {.main = i, .created = i, .version = 1, .len = 10};
        index_load_add(loader, key, index_hash(key), &change);
    }
    struct index *index = index_load_end(loader);
    index_check(index, true);
    assert_true(index_keys(index) > 50000);
    index_free(index);
}

static void drop_next(void *arg, const struct index_key *key, const struct index_change *change)
{
    (void)key;
    int64_t *last = arg;
    assert_true(change->main > *last); /* oldest first */
    *last = change->main;
}

static void test_a_key_with_a_long_history(void **state)
{
    (void)state;
    enum { CHANGES = 3000 };
    struct index *index = index_new();
    struct index_key *key = NULL;
    struct random r;
    random_seed(&r, 3);
    for (int64_t i = 1; i <= CHANGES; i++) {
        struct index_change change = {.main = i * 2, .len = 10};
        if (i % 7 != 0) {
            index_next(key, change.main, &change.created, &change.version);
        }
        key = index_put(index, key, bytes_str("k"), &change);
    }
    int64_t compacted = 0, last = 0;
    while (compacted < CHANGES * 2 - 100) {
        for (unsigned n = 0; n < 200; n++) {
            int64_t at = compacted + (int64_t)random_below(&r, (uint64_t)(CHANGES * 2 - compacted + 10));
            int64_t i = at / 2 < CHANGES ? at / 2 : CHANGES;
            const struct index_change *change = index_at(index, key, at);
            if (i == 0 || i % 7 == 0) {
                assert_null(change);
            } else {
                assert_non_null(change);
                assert_int_equal(change->main, i * 2);
                assert_int_equal(change->version, i % 7);
            }
        }
        compacted += 1 + (int64_t)random_below(&r, 700);
        size_t budget;
        do {
            budget = 50;
        } while (!index_compact(index, compacted, &budget, drop_next, &last));
        assert_int_equal(index_keys(index), 1);
    }
    index_free(index);
}

static void count_drops(void *arg, const struct index_key *key, const struct index_change *change)
{
    (void)key;
    (void)change;
    ++*(size_t *)arg;
}

/* Looks at so many keys and changes. */
static size_t compaction_work(struct index *index, int64_t main, size_t *dropped)
{
    size_t budget = SIZE_MAX;
    *dropped = 0;
    assert_true(index_compact(index, main, &budget, count_drops, dropped));
    return SIZE_MAX - budget;
}

static void test_a_compaction_looks_only_at_what_has_a_past(void **state)
{
    (void)state;
    enum { MANY = 20000, FEW = 30 };
    struct index *index = index_new();
    struct index_key *keys[MANY];
    int64_t main = 1;
    size_t dropped;
    char text[16];
    for (unsigned i = 0; i < MANY; i++) {
        main++;
        struct index_change change = {.main = main, .created = main, .version = 1, .len = 10};
        snprintf(text, sizeof text, "%08u", i);
        keys[i] = index_put(index, NULL, bytes_str(text), &change);
    }
    assert_int_equal(compaction_work(index, main, &dropped), 0);
    for (unsigned i = 0; i < FEW; i++) {
        struct index_change change = {.main = ++main, .len = 10};
        if (i % 2 == 0) {
            index_next(keys[i * 7], main, &change.created, &change.version);
        }
        index_put(index, keys[i * 7], (struct bytes){0}, &change);
    }
    /* The last tombstone is of the compaction's own revision: it stays until the next one. */
    assert_in_range(compaction_work(index, main, &dropped), FEW, 4 * FEW);
    assert_int_equal(dropped, FEW + FEW / 2 - 1);
    assert_in_range(compaction_work(index, main + 1, &dropped), 1, 3);
    assert_int_equal(dropped, 1);
    assert_int_equal(compaction_work(index, main + 2, &dropped), 0);
    assert_int_equal(index_keys(index), MANY - FEW / 2);
    index_free(index);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_index_agrees_with_a_plain_array),
        cmocka_unit_test(test_a_key_with_a_long_history),
        cmocka_unit_test(test_a_compaction_looks_only_at_what_has_a_past),
        cmocka_unit_test(test_loading_brings_keys_of_any_shape_into_order),
        cmocka_unit_test(test_tree_of_many_keys_grows_and_shrinks_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
