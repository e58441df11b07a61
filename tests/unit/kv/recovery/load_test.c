/* A state machine from rows that were read while its store was opened, against one that reads them itself. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include "base/random.h"
#include "kv/index/index_cache_format.h"
#include "kv/kv.h"
#include "kv/lease/lease.h"
#include "tests/support/kv_fixture.h"
#include "tests/support/memory_member.h"
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

struct reader {
    struct kv_rows *rows;
    size_t left; /* so many are given on */
};

static bool visit(void *arg, struct bytes key, struct bytes value)
{
    struct reader *r = arg;
    if (r->left > 0) {
        kv_rows_add(r->rows, key, value);
        r->left--;
    }
    return true;
}

static struct kv_rows *read_into(struct kv_rows *rows, struct backend *backend, size_t most)
{
    struct reader r = {.rows = rows, .left = most};
    struct backend_read *read;
    assert_int_equal(backend_read_begin(backend, &read), 0);
    assert_int_equal(backend_scan(read, BACKEND_KEY, (struct bytes){0}, visit, &r), 0);
    backend_read_end(read);
    return r.rows;
}

static struct kv_rows *read_rows(struct backend *backend, size_t most)
{
    return read_into(kv_rows_new(), backend, most);
}

static void grant(struct kv_fixture *bed, int64_t id)
{
    int error;
    Etcdserverpb__LeaseGrantRequest lease = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    lease.id = id;
    lease.ttl = 1000;
    request.lease_grant = &lease;
    kv_fixture_apply(bed, &request, &error);
    assert_int_equal(error, 0);
}

static void fill(struct kv_fixture *bed)
{
    kv_fixture_open(bed, NULL);
    char *long_key = arena_printf(&bed->arena, "%0300d", 1);
    kv_fixture_put(bed, long_key, "v", 0);
    kv_fixture_put(bed, long_key, "w", 0);
    for (int i = 0; i < 300; i++) {
        kv_fixture_put(bed, arena_printf(&bed->arena, "key/%d", i * 7 % 100), "v", 0);
    }
    kv_fixture_delete(bed, "key/3", (ProtobufCBinaryData){0});
    kv_fixture_commit(bed);
}

static void test_rows_that_were_read_before_make_the_same_state(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct kv *kv;
    fill(&bed);
    struct kv_config config = bed.config;
    config.rows = read_rows(bed.backend, SIZE_MAX);
    assert_int_equal(kv_open(&config, bed.backend, &kv, NULL), 0);
    struct kv_stats own = kv_stats(bed.kv), given = kv_stats(kv);
    assert_int_equal(given.keys, 100);
    kv_check(kv, true);
    assert_int_equal(given.keys, own.keys);
    assert_int_equal(given.revisions, own.revisions);
    assert_int_equal(given.revision, own.revision);
    assert_int_equal(given.applied_index, own.applied_index);
    kv_close(kv);
    kv_fixture_close(&bed);
}

static void test_rows_that_are_not_all_of_the_backend_are_refused(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct kv *kv;
    char *reason = NULL;
    fill(&bed);
    struct kv_config config = bed.config;
    config.rows = read_rows(bed.backend, 300);
    assert_int_equal(kv_open(&config, bed.backend, &kv, &reason), ERR_CORRUPT_DATA);
    assert_string_equal(reason, "store, table key: not all of its records were read");
    free(reason);
    kv_fixture_close(&bed);
}

/* --- with an index that was left ---------------------------------------------------------------------------------- */

static bool read_chunk(void *arg, uint8_t *to, size_t len)
{
    struct bytes *cache = arg;
    if (len > cache->len) {
        return false;
    }
    memcpy(to, cache->data, len);
    *cache = bytes_skip(*cache, len);
    return true;
}

/* What there is to keep now: slices of so many keys, at most so many pieces. */
static void keep_chunks(struct kv *kv, struct buffer *cache, struct buffer *next, size_t budget, size_t chunks)
{
    static struct kv_cache_chunk chunk; /* what is begun goes on the next time */
    for (; chunks > 0 && kv_index_cache_step(kv, budget, &chunk); chunks--) {
        struct buffer *to = chunk.kind == KV_CACHE_CHUNK_APPENDED ? cache : next;
        next->len = chunk.kind == KV_CACHE_CHUNK_FIRST ? 0 : next->len;
        buffer_append(to, chunk.bytes.data, chunk.bytes.len);
        if (chunk.last) {
            cache->len = 0;
            buffer_append(cache, next->data, next->len);
        }
        kv_index_cache_state(kv, &chunk, true);
        buffer_free(&chunk.bytes);
        chunk = (struct kv_cache_chunk){0};
    }
}

static struct buffer leave_index(const struct kv_fixture *bed)
{
    struct buffer cache = {0}, next = {0};
    assert_true(kv_all_stored(bed->kv));
    assert_true(kv_index_cache_begin(bed->kv));
    keep_chunks(bed->kv, &cache, &next, SIZE_MAX, SIZE_MAX);
    assert_true(kv_index_cache_exists(bed->kv));
    buffer_free(&next);
    return cache;
}

static void expect_same_keys(struct kv *a, struct kv *b)
{
    const struct kv_stats one = kv_stats(a), other = kv_stats(b);
    assert_int_equal(one.keys, other.keys);
    assert_int_equal(one.revisions, other.revisions);
    assert_int_equal(one.revision, other.revision);
    for (int i = 0; i < 100; i++) {
        char key[16];
        struct buffer row = {0}, same = {0};
        snprintf(key, sizeof key, "key/%d", i);
        assert_int_equal(lease_of(kv_leases(a), bytes_str(key)), lease_of(kv_leases(b), bytes_str(key)));
        for (int64_t at = one.revision; at > 0 && at > one.revision - 40; at -= 7) {
            assert_int_equal(kv_row_at(a, bytes_str(key), at, &row), kv_row_at(b, bytes_str(key), at, &same));
        }
        assert_true(bytes_equal(buffer_bytes(&row), buffer_bytes(&same)));
        buffer_free(&row);
        buffer_free(&same);
    }
}

/* Opens the bed's store beside this image, and expects what its rows make. Was the image of use? large: the rows were not
 * read before. */
static bool opens_the_same_as(struct kv_fixture *bed, const struct buffer *cache, bool large)
{
    struct bytes rest = buffer_bytes(cache);
    struct kv *kv, *plain;
    struct kv_config config = bed->config;
    assert_int_equal(kv_open(&config, bed->backend, &plain, NULL), 0);
    config.rows = read_into(kv_rows_count(), bed->backend, large ? 0 : SIZE_MAX);
    kv_rows_from_cache(config.rows, index_cache_read(read_chunk, &rest));
    assert_int_equal(kv_open(&config, bed->backend, &kv, NULL), 0);
    kv_check(kv, true);
    expect_same_keys(plain, kv);
    bool used = kv_index_cache_exists(kv);
    kv_close(kv);
    kv_close(plain);
    return used;
}

static bool opens_the_same(struct kv_fixture *bed, const struct buffer *cache)
{
    bool used = opens_the_same_as(bed, cache, true);
    assert_true(opens_the_same_as(bed, cache, false) == used || kv_compact_state(bed->kv) != KV_COMPACT_IDLE);
    return used;
}

static void expect_state(struct kv_fixture *bed, const struct buffer *cache, bool used)
{
    assert_int_equal(opens_the_same(bed, cache), used);
}

/* Keys with a lease, keys that had one, dead keys. */
static void fill_with_leases(struct kv_fixture *bed)
{
    kv_fixture_open(bed, NULL);
    grant(bed, 7);
    for (int i = 0; i < 300; i++) {
        kv_fixture_put(bed, arena_printf(&bed->arena, "key/%d", i * 7 % 100), "v", i % 4 == 0 ? 7 : 0);
    }
    kv_fixture_delete(bed, "key/3", (ProtobufCBinaryData){0});
    kv_fixture_commit(bed);
    assert_int_equal(lease_of(kv_leases(bed->kv), bytes_str("key/96")), 7); /* the last but 3 of all puts */
}

static void test_an_index_that_was_left_is_used(void **state)
{
    (void)state;
    struct kv_fixture bed;
    fill_with_leases(&bed);
    struct buffer cache = leave_index(&bed);
    expect_state(&bed, &cache, true);
    buffer_free(&cache);
    kv_fixture_close(&bed);
}

/* An older kedge told the tally alone. */
static void test_a_backend_of_an_older_kedge_needs_no_new_index(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct backend_read *read;
    struct bytes digest;
    uint8_t old[24];
    fill_with_leases(&bed);
    struct buffer cache = leave_index(&bed);
    assert_int_equal(backend_read_begin(bed.backend, &read), 0);
    assert_int_equal(backend_get(read, BACKEND_KEDGE, bytes_str("index-tally"), &digest), 0);
    assert_in_range(digest.len, sizeof old + 1, 100);
    memcpy(old, digest.data, sizeof old);
    backend_read_end(read);
    struct backend_op op = {BACKEND_PUT, BACKEND_KEDGE, bytes_str("index-tally"), bytes_of(old, sizeof old)};
    assert_int_equal(backend_commit(bed.backend, &(struct backend_batch){.ops = &op, .count = 1}), 0);
    assert_true(opens_the_same_as(&bed, &cache, true));
    buffer_free(&cache);
    kv_fixture_close(&bed);
}

/* Changes behind it, a compaction of what it has, one of what it has not. */
static void test_an_older_index_is_brought_up_to_date(void **state)
{
    (void)state;
    struct kv_fixture bed;
    fill_with_leases(&bed);
    struct buffer cache = leave_index(&bed), next = {0};
    kv_fixture_put(&bed, "key/3", "again", 0);
    kv_fixture_put(&bed, "key/96", "without its lease", 0);
    kv_fixture_put(&bed, "key/95", "with one", 7);
    kv_fixture_put(&bed, "new", "v", 7);
    kv_fixture_commit(&bed);
    expect_state(&bed, &cache, true);
    assert_int_equal(kv_fixture_compact(&bed, 250), 0);
    kv_fixture_compact_run(&bed);
    kv_fixture_commit(&bed);
    expect_state(&bed, &cache, true);
    kv_fixture_delete(&bed, "key/5", (ProtobufCBinaryData){0});
    kv_fixture_delete(&bed, "new", (ProtobufCBinaryData){0});
    kv_fixture_put(&bed, "key/6", "v", 0);
    kv_fixture_put(&bed, "key/6", "v", 0);
    assert_int_equal(kv_fixture_compact(&bed, kv_revision(bed.kv)), 0);
    kv_fixture_compact_run(&bed);
    kv_fixture_commit(&bed);
    expect_state(&bed, &cache, false); /* nobody knows of the death any more */
    keep_chunks(bed.kv, &cache, &next, 1, SIZE_MAX);
    expect_state(&bed, &cache, true);
    buffer_free(&cache);
    buffer_free(&next);
    kv_fixture_close(&bed);
}

/* None, one of a life that a crash forgot, one of another store that came to the same revision. */
static void test_another_index_than_the_stores_is_not_used(void **state)
{
    (void)state;
    struct kv_fixture bed, other;
    fill_with_leases(&bed);
    struct buffer none = {0};
    expect_state(&bed, &none, false);
    kv_fixture_put(&bed, "key/3", "again", 0);
    kv_fixture_commit(&bed);
    struct buffer cache = leave_index(&bed);
    kv_fixture_crash(&bed, 1);
    expect_state(&bed, &cache, false);
    fill_with_leases(&other);
    kv_fixture_put(&other, "key/4", "again", 0);
    kv_fixture_commit(&other);
    assert_int_equal(kv_revision(other.kv), kv_revision(bed.kv) + 1);
    expect_state(&other, &cache, false);
    buffer_free(&cache);
    kv_fixture_close(&other);
    kv_fixture_close(&bed);
}

static void do_something(struct kv_fixture *bed, struct random *r)
{
    char *key = arena_printf(&bed->arena, "key/%d", (int)random_below(r, 100));
    uint64_t what = random_below(r, 100);
    if (what < 60) {
        kv_fixture_put(bed, key, "v", what % 3 == 0 ? 7 : what % 3 == 1 ? 8 : 0);
    } else if (what < 75) {
        kv_fixture_delete(bed, key, (ProtobufCBinaryData){0});
    } else if (what < 78) {
        kv_fixture_delete(bed, key, kv_fixture_bytes("key/6"));
    } else if (what < 82) {
        (void)kv_fixture_compact(bed, kv_revision(bed->kv) - (int64_t)random_below(r, 30));
    } else if (what < 90) {
        kv_fixture_compact_run(bed);
    } else {
        kv_fixture_commit(bed);
    }
}

/* While everything goes on: images of some moments, some never finished, and what is noted behind them. At any moment the
 * newest whole one, brought up to what a crash left, must be what the rows make, or be refused; and that is rare. */
static void test_an_index_that_is_left_meanwhile(void **state)
{
    (void)state;
    unsigned used = 0, tries = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct kv_fixture bed;
        struct buffer cache = {0}, next = {0};
        struct random r;
        random_seed(&r, seed);
        kv_fixture_open(&bed, &(struct kv_config){.bulk_delete_keys = seed % 2 == 0 ? 3 : 0});
        grant(&bed, 7);
        grant(&bed, 8);
        for (unsigned i = 0; i < 1500; i++) {
            do_something(&bed, &r);
            if (random_below(&r, 150) == 0) {
                kv_index_cache_begin(bed.kv);
            }
            keep_chunks(bed.kv, &cache, &next, 1 + random_below(&r, 20), 1);
            if (i > 500 && random_below(&r, 100) == 0) {
                kv_fixture_commit(&bed);
                tries++;
                used += opens_the_same(&bed, &cache);
            }
            kv_fixture_forget(&bed);
        }
        buffer_free(&cache);
        buffer_free(&next);
        kv_fixture_close(&bed);
    }
    print_message("%u of %u images were of use\n", used, tries);
    assert_true(used > tries * 3 / 4);
}

/* The job that puts its deletes in order. */
static void run_compaction_hash(struct kv_fixture *bed)
{
    struct backend_read *view;
    assert_int_equal(backend_view_open(bed->backend, &view), 0);
    struct kv_hash *hash = kv_compact_hash(bed->kv, view);
    while (kv_hash_step(hash, 100) == KV_MORE) {
    }
    kv_compact_hashed(bed->kv, true, kv_hash_result(hash).hash);
    kv_hash_free(hash);
    backend_view_close(view);
}

/* The compaction that is due, until the store has this many of its deletes, or all. */
static void compact_some(struct kv_fixture *bed, struct buffer *cache, struct buffer *next, unsigned deletes)
{
    enum kv_compact_state state;
    bool deleting = false;
    while ((state = kv_compact_state(bed->kv)) != KV_COMPACT_IDLE && (!deleting || deletes > 0)) {
        deletes -= deleting;
        if (state == KV_COMPACT_HASH) {
            run_compaction_hash(bed);
            deleting = true;
        } else {
            kv_compact_step(bed->kv, deleting ? 1 : 7);
        }
        keep_chunks(bed->kv, cache, next, SIZE_MAX, SIZE_MAX);
    }
    kv_fixture_commit(bed);
}

/* Ends this life; the next one has the image, and no rows were read. */
static void live_on(struct kv_fixture *bed, const struct buffer *cache)
{
    struct bytes rest = buffer_bytes(cache);
    bed->config.rows = kv_rows_count();
    kv_rows_from_cache(bed->config.rows, index_cache_read(read_chunk, &rest));
    kv_fixture_crash(bed, 0);
    bed->config.rows = NULL;
    assert_true(kv_index_cache_exists(bed->kv));
}

static uint64_t rows_in_backend(struct kv_fixture *bed)
{
    struct backend_read *read;
    assert_int_equal(backend_read_begin(bed->backend, &read), 0);
    uint64_t count = backend_count(read, BACKEND_KEY);
    backend_read_end(read);
    return count;
}

/* Wherever a crash, and a second one, end its deletes, it goes on there, and leaves no row behind. */
static void test_a_compaction_that_was_deleting_goes_on_with_the_index(void **state)
{
    (void)state;
    for (unsigned deletes = 0; deletes < 250; deletes += 9) {
        struct kv_fixture bed;
        fill_with_leases(&bed);
        struct buffer cache = leave_index(&bed), next = {0};
        for (int i = 0; i < 40; i++) {
            kv_fixture_put(&bed, arena_printf(&bed.arena, "key/%d", i), "newer", i % 5 == 0 ? 7 : 0);
            kv_fixture_put(&bed, arena_printf(&bed.arena, "new/%d", i), "v", 0);
        }
        kv_fixture_delete(&bed, "key/5", kv_fixture_bytes("key/7"));
        kv_fixture_delete(&bed, "new/2", kv_fixture_bytes("new/4"));
        kv_fixture_put(&bed, "key/6", "again", 0);
        kv_fixture_commit(&bed);
        assert_int_equal(kv_fixture_compact(&bed, kv_revision(bed.kv)), 0);
        kv_fixture_put(&bed, "key/8", "v", 0);
        compact_some(&bed, &cache, &next, deletes);
        live_on(&bed, &cache);
        kv_fixture_put(&bed, "key/9", "v", 0);
        kv_fixture_commit(&bed);
        live_on(&bed, &cache);
        compact_some(&bed, &cache, &next, deletes / 2);
        live_on(&bed, &cache);
        compact_some(&bed, &cache, &next, UINT_MAX);
        assert_int_equal(kv_compact_state(bed.kv), KV_COMPACT_IDLE);
        assert_int_equal(rows_in_backend(&bed), kv_stats(bed.kv).revisions);
        expect_state(&bed, &cache, true);
        buffer_free(&cache);
        buffer_free(&next);
        kv_fixture_close(&bed);
    }
}

/* The cache comes from before a crash that lost the last deletes, or from before a Raft snapshot. The backend's
 * remaining records of that compaction would never be deleted. */
static void test_a_cache_that_is_further_in_a_compaction_than_the_backend_is_not_used(void **state)
{
    (void)state;
    for (unsigned deletes = 1; deletes < 200; deletes += 33) {
        struct kv_fixture bed, ahead;
        struct buffer unused = {0}, next = {0};
        fill_with_leases(&bed);
        fill_with_leases(&ahead);
        assert_int_equal(kv_fixture_compact(&bed, kv_revision(bed.kv)), 0);
        assert_int_equal(kv_fixture_compact(&ahead, kv_revision(ahead.kv)), 0);
        compact_some(&bed, &unused, &next, deletes);
        compact_some(&ahead, &unused, &next, UINT_MAX);
        struct buffer cache = leave_index(&ahead);
        assert_false(opens_the_same_as(&bed, &cache, true));
        buffer_free(&cache);
        buffer_free(&unused);
        buffer_free(&next);
        kv_fixture_close(&ahead);
        kv_fixture_close(&bed);
    }
}

/* The same tables in a file. */
static void copy_to_file(struct backend *from, const char *path)
{
    const struct backend_lmdb_config config = {.path = path, .map_bytes = 16 << 20};
    struct backend *to;
    assert_int_equal(backend_open_lmdb(&config, &to, NULL), 0);
    backend_close(memory_backend_copy(from, to));
}

/* A large store is to be served before it was checked, and then its index is of no use: it is read whole, once. */
static void test_without_a_use_for_the_index_a_backend_is_checked_at_once(void **state)
{
    (void)state;
    struct kv_fixture bed;
    char directory[] = "/tmp/kedge-load.XXXXXX";
    struct backend *file;
    struct kv *kv;
    fill_with_leases(&bed);
    assert_non_null(mkdtemp(directory));
    char *path = arena_printf(&bed.arena, "%s/db", directory);
    copy_to_file(bed.backend, path);
    struct kv_config config = bed.config;
    config.rows = kv_rows_count();
    const struct backend_lmdb_config later = {
        .path = path, .map_bytes = 16 << 20, .check_later_above = 1, .rows = kv_rows_reader(config.rows)};
    assert_int_equal(backend_open_lmdb(&later, &file, NULL), 0);
    assert_false(backend_lmdb_is_checked(file));
    kv_rows_from_cache(config.rows, NULL);
    assert_int_equal(kv_open(&config, file, &kv, NULL), 0);
    assert_true(backend_lmdb_is_checked(file));
    kv_check(kv, true);
    expect_same_keys(bed.kv, kv);
    kv_close(kv);
    backend_close(file);
    unlink(path);
    unlink(arena_printf(&bed.arena, "%s-lock", path));
    rmdir(directory);
    kv_fixture_close(&bed);
}

/* An index doesn't make up for rows that aren't there, or make no sense. */
static void test_damage_is_found_beside_an_index_too(void **state)
{
    (void)state;
    struct kv_fixture bed;
    struct kv *kv;
    char *reason = NULL;
    fill_with_leases(&bed);
    struct buffer cache = leave_index(&bed);
    struct bytes rest = buffer_bytes(&cache);
    struct kv_config config = bed.config;
    config.rows = read_into(kv_rows_count(), bed.backend, SIZE_MAX);
    kv_rows_add(config.rows, bytes_str("no revision"), bytes_str("v"));
    kv_rows_from_cache(config.rows, index_cache_read(read_chunk, &rest));
    assert_int_equal(kv_open(&config, bed.backend, &kv, &reason), ERR_CORRUPT_DATA);
    assert_string_equal(reason, "store, table key: a key in table key is not a valid revision");
    free(reason);
    buffer_free(&cache);
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rows_that_were_read_before_make_the_same_state),
        cmocka_unit_test(test_rows_that_are_not_all_of_the_backend_are_refused),
        cmocka_unit_test(test_an_index_that_was_left_is_used),
        cmocka_unit_test(test_a_backend_of_an_older_kedge_needs_no_new_index),
        cmocka_unit_test(test_an_older_index_is_brought_up_to_date),
        cmocka_unit_test(test_another_index_than_the_stores_is_not_used),
        cmocka_unit_test(test_an_index_that_is_left_meanwhile),
        cmocka_unit_test(test_a_compaction_that_was_deleting_goes_on_with_the_index),
        cmocka_unit_test(test_a_cache_that_is_further_in_a_compaction_than_the_backend_is_not_used),
        cmocka_unit_test(test_without_a_use_for_the_index_a_backend_is_checked_at_once),
        cmocka_unit_test(test_damage_is_found_beside_an_index_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
