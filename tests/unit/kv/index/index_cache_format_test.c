/* An index that was written and read again is the same; of one that was damaged nothing is left. */
#include "base/random.h"
#include "kv/index/index_cache_format.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct cache {
    struct buffer bytes;
    size_t at; /* read so far */
};

/* In slices of so many keys. */
static void write_some(struct cache *cache, struct index_writing *w, size_t slice)
{
    struct buffer chunk = {0};
    size_t budget = slice;
    if (index_writing_step(w, &budget, &chunk)) {
        buffer_append(&cache->bytes, chunk.data, chunk.len);
        buffer_free(&chunk);
    } else { /* what is in it stays there */
        assert_int_equal(budget, 0);
        budget = SIZE_MAX;
        assert_true(index_writing_step(w, &budget, &chunk));
        buffer_append(&cache->bytes, chunk.data, chunk.len);
        buffer_free(&chunk);
    }
}

static void write_snapshot(struct cache *cache, const struct index *index, int64_t revision)
{
    struct index_writing w;
    index_writing_begin(&w, index, revision);
    while (!index_writing_done(&w)) {
        write_some(cache, &w, 1000);
    }
    index_writing_end(&w);
}

static bool read_chunk(void *arg, uint8_t *to, size_t len)
{
    struct cache *cache = arg;
    if (len > cache->bytes.len - cache->at) {
        return false;
    }
    memcpy(to, cache->bytes.data + cache->at, len);
    cache->at += len;
    return true;
}

static struct index_cache *read_snapshot(struct cache *cache)
{
    cache->at = 0;
    return index_cache_read(read_chunk, cache);
}

static void change_key(struct index *index, struct index_digest *digest, struct bytes name, int64_t main, bool dies)
{
    struct index_key *key = index_find(index, name);
    struct index_change change = {.main = main, .sub = (uint32_t)main % 3, .len = 20 + (uint32_t)main % 200};
    if (!dies) {
        index_next(key, main, &change.created, &change.version);
    }
    index_put(index, key, name, &change);
    index_digest_add(digest, index_hash(name), &change);
}

/* Keys with one change and with many, dead ones, the empty one and a long one. */
static struct index *some_index(uint64_t seed, int64_t changes, struct index_digest *digest)
{
    struct random r;
    struct index *index = index_new();
    char name[3000];
    random_seed(&r, seed);
    *digest = (struct index_digest){0};
    change_key(index, digest, bytes_str(""), 1, false);
    memset(name, 'x', sizeof name);
    change_key(index, digest, bytes_of(name, sizeof name), 2, false);
    for (int64_t main = 3; main <= changes; main++) {
        uint64_t one = random_below(&r, 10) == 0 ? 7 : random_below(&r, (uint64_t)changes);
        int len =
            snprintf(name, sizeof name, "/registry/%s/%llu", one % 2 == 0 ? "pods" : "events", (unsigned long long)one);
        change_key(index, digest, bytes_of(name, (size_t)len), main, random_below(&r, 5) == 0);
    }
    return index;
}

static void expect_same(const struct index *a, const struct index *b, int64_t main)
{
    const struct index_range all = {bytes_str(""), bytes_of("", 1)};
    struct index_walk x, y;
    index_walk_range(&x, a, &all);
    index_walk_range(&y, b, &all);
    for (const struct index_key *key; (key = index_walk_next(&x)) != NULL;) {
        const struct index_key *other = index_walk_next(&y);
        assert_non_null(other);
        assert_true(bytes_equal(index_key_bytes(key), index_key_bytes(other)));
        for (int64_t at = 1; at <= main; at += 1 + main / 50) {
            const struct index_change *one = index_at(a, key, at), *same = index_at(b, other, at);
            assert_true((one == NULL) == (same == NULL));
            assert_true(one == NULL || memcmp(one, same, sizeof *one) == 0);
        }
    }
    assert_null(index_walk_next(&y));
    assert_int_equal(index_revisions(a), index_revisions(b));
}

static void test_an_index_comes_back_as_it_was(void **state)
{
    (void)state;
    static const int64_t sizes[] = {2, 60, 20000};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        struct cache cache = {0};
        struct index_digest put;
        struct index *index = some_index(i, sizes[i], &put);
        write_snapshot(&cache, index, INT64_MAX - 1);
        struct index_cache *again = read_snapshot(&cache);
        assert_non_null(again);
        index_check(again->index, true);
        expect_same(index, again->index, sizes[i]);
        assert_int_equal(cache.at, cache.bytes.len);
        assert_int_equal(again->bytes, cache.bytes.len);
        assert_true(index_digest_same(&put, &again->digest));
        assert_int_equal(again->lent_count, 0);
        index_free(index);
        index_cache_free(again);
        buffer_free(&cache.bytes);
    }
}

static void test_an_index_without_keys_comes_back(void **state)
{
    (void)state;
    struct cache cache = {0};
    struct index *index = index_new();
    write_snapshot(&cache, index, INT64_MAX - 1);
    struct index_cache *again = read_snapshot(&cache);
    assert_non_null(again);
    assert_int_equal(index_keys(again->index), 0);
    assert_int_equal(again->digest.changes, 0);
    index_free(index);
    index_cache_free(again);
    buffer_free(&cache.bytes);
}

/* Each place of the file, the version among them. */
static void test_no_changed_byte_goes_unnoticed(void **state)
{
    (void)state;
    struct cache cache = {0};
    struct index_digest digest;
    struct index *index = some_index(1, 60, &digest);
    write_snapshot(&cache, index, INT64_MAX - 1);
    for (size_t at = 0; at < cache.bytes.len; at++) {
        cache.bytes.data[at] ^= (uint8_t)(1 << at % 8);
        assert_null(read_snapshot(&cache));
        cache.bytes.data[at] ^= (uint8_t)(1 << at % 8);
    }
    index_free(index);
    buffer_free(&cache.bytes);
}

static void test_a_part_of_a_snapshot_is_none(void **state)
{
    (void)state;
    struct cache cache = {0};
    struct index_digest digest;
    struct index *index = some_index(2, 20000, &digest);
    write_snapshot(&cache, index, INT64_MAX - 1);
    size_t len = cache.bytes.len;
    for (size_t part = 0; part < len; part += 1 + part / 3) {
        cache.bytes.len = part;
        assert_null(read_snapshot(&cache));
    }
    memset(cache.bytes.data + len / 2, 0, len - len / 2); /* as a power loss may leave it */
    cache.bytes.len = len;
    assert_null(read_snapshot(&cache));
    index_free(index);
    buffer_free(&cache.bytes);
}

/* It is of one moment, whatever comes while it is written, in front of the walk and behind it. */
static void test_a_snapshot_is_of_its_revision(void **state)
{
    (void)state;
    struct cache cache = {0};
    struct index_digest then, now;
    struct index *index = some_index(4, 20000, &now), *before = some_index(4, 20000, &then);
    struct index_writing w;
    struct random r;
    char name[40];
    random_seed(&r, 4);
    index_writing_begin(&w, index, 20000);
    for (int64_t main = 20001; !index_writing_done(&w); main++) {
        write_some(&cache, &w, 100);
        for (unsigned i = 0; i < 300; i++, main++) {
            int len = snprintf(name, sizeof name, "/registry/pods/%llu", (unsigned long long)random_below(&r, 40000));
            change_key(index, &now, bytes_of(name, (size_t)len), main, random_below(&r, 5) == 0);
        }
    }
    index_writing_end(&w);
    struct index_cache *again = read_snapshot(&cache);
    assert_non_null(again);
    assert_int_equal(again->revision, 20000);
    expect_same(before, again->index, 20000);
    assert_true(index_digest_same(&then, &again->digest));
    index_cache_free(again);
    index_free(before);
    index_free(index);
    buffer_free(&cache.bytes);
}

static int64_t lease_by_length(void *arg, struct bytes key)
{
    return key.len % 2 == 0 ? 0 : *(int64_t *)arg - (int64_t)key.len;
}

static void test_leases_come_with_their_keys(void **state)
{
    (void)state;
    struct cache cache = {0};
    struct index_digest digest;
    struct index *index = some_index(5, 2000, &digest);
    int64_t first = INT64_MIN + 4000;
    struct index_writing w;
    change_key(index, &digest, bytes_str("changed"), 2001, false);
    index_writing_begin(&w, index, 2001);
    w.lease = lease_by_length;
    w.arg = &first;
    change_key(index, &digest, bytes_str("changed"), 2002, false);
    write_some(&cache, &w, SIZE_MAX);
    assert_true(index_writing_done(&w));
    index_writing_end(&w);
    struct index_cache *again = read_snapshot(&cache);
    assert_non_null(again);
    assert_true(again->lent_count > 100);
    size_t unknown = 0;
    for (size_t i = 0; i < again->lent_count; i++) {
        const struct index_cache_lease *lent = &again->lent[i];
        bool changed = bytes_equal(index_key_bytes(lent->key), bytes_str("changed"));
        assert_true(index_change_live(&lent->key->newest));
        assert_true(lent->lease == (changed ? 0 : lease_by_length(&first, index_key_bytes(lent->key))));
        unknown += changed;
    }
    assert_int_equal(unknown, 1);
    index_cache_free(again);
    index_free(index);
    buffer_free(&cache.bytes);
}

/* A crash may cut the last note short: then it is told how much is good. */
static void test_deaths_are_noted_behind_a_snapshot(void **state)
{
    (void)state;
    struct cache cache = {0};
    struct index_digest digest;
    struct index *index = some_index(6, 60, &digest);
    write_snapshot(&cache, index, 60);
    size_t bare = cache.bytes.len, first;
    struct buffer block = {0};
    const struct index_change one = {.main = 70, .sub = 3, .len = 9}, other = {.main = 1LL << 40, .len = 300};
    index_tombstone_add(&block, bytes_str("a"), &one);
    index_tombstones_end(&block);
    buffer_append(&cache.bytes, block.data, block.len);
    first = cache.bytes.len;
    block.len = 0;
    index_tombstone_add(&block, bytes_str(""), &other);
    index_tombstones_end(&block);
    buffer_append(&cache.bytes, block.data, block.len);
    for (size_t len = bare; len <= cache.bytes.len; len++) {
        struct cache part = {.bytes = {.data = cache.bytes.data, .len = len}};
        struct index_cache *again = read_snapshot(&part);
        assert_non_null(again);
        struct bytes tombstones = buffer_bytes(&again->tombstones), key;
        struct index_change change;
        assert_int_equal(again->bytes, len < first ? bare : len < cache.bytes.len ? first : len);
        assert_int_equal(index_tombstone_next(&tombstones, &key, &change), len >= first);
        assert_true(len < first || (bytes_equal(key, bytes_str("a")) && memcmp(&change, &one, sizeof one) == 0));
        assert_int_equal(index_tombstone_next(&tombstones, &key, &change), len == cache.bytes.len);
        assert_true(len < cache.bytes.len || (key.len == 0 && memcmp(&change, &other, sizeof other) == 0));
        assert_false(index_tombstone_next(&tombstones, &key, &change));
        index_cache_free(again);
    }
    buffer_free(&block);
    index_free(index);
    buffer_free(&cache.bytes);
}

/* Whatever differs in a change, or whose it is, shows in the tally; the order doesn't. */
static void test_a_tally_tells_changes_apart(void **state)
{
    (void)state;
    const struct index_change one = {.main = 9, .created = 5, .version = 2, .sub = 1, .len = 40};
    struct index_change others[] = {one, one, one, one, one};
    others[0].main++;
    others[1].created++;
    others[2].version++;
    others[3].sub++;
    others[4].len++;
    struct index_digest digest = {0};
    index_digest_add(&digest, index_hash(bytes_str("a")), &one);
    struct index_digest none = digest;
    index_digest_remove(&none, index_hash(bytes_str("a")), &one);
    assert_true(none.changes == 0 && none.sum == 0);
    for (size_t i = 0; i < 5; i++) {
        struct index_digest other = {0}, both = digest, turned = {0};
        index_digest_add(&other, index_hash(bytes_str("a")), &others[i]);
        assert_true(other.sum != digest.sum);
        index_digest_add(&both, index_hash(bytes_str("b")), &others[i]);
        index_digest_add(&turned, index_hash(bytes_str("b")), &others[i]);
        index_digest_add(&turned, index_hash(bytes_str("a")), &one);
        assert_true(both.sum == turned.sum && both.changes == 2);
    }
    static const char *const names[] = {"", "b", "aa", "a\0", "aaaaaaaa", "aaaaaaaaa"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        size_t len = i == 3 ? 2 : strlen(names[i]);
        assert_true(index_hash(bytes_of(names[i], len)) != index_hash(bytes_str("a")));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_index_comes_back_as_it_was),
        cmocka_unit_test(test_an_index_without_keys_comes_back),
        cmocka_unit_test(test_no_changed_byte_goes_unnoticed),
        cmocka_unit_test(test_a_part_of_a_snapshot_is_none),
        cmocka_unit_test(test_a_snapshot_is_of_its_revision),
        cmocka_unit_test(test_leases_come_with_their_keys),
        cmocka_unit_test(test_deaths_are_noted_behind_a_snapshot),
        cmocka_unit_test(test_a_tally_tells_changes_apart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
