/* A deletion of very many keys: decided at once, carried out beside what comes behind it. */
#include "base/check.h"
#include "base/pb/pb.h"
#include "kv/watch/watch.h"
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

static void expect_leases(struct kv_fixture *bed, int64_t revision, int64_t lease)
{
    int error;
    Etcdserverpb__RangeRequest *request = kv_fixture_range_request(bed, "k", kv_fixture_bytes("l"));
    request->revision = revision;
    request->keys_only = true;
    const Etcdserverpb__RangeResponse *response = kv_fixture_range(bed, request, &error);
    assert_int_equal(response->n_kvs, KEYS);
    for (size_t i = 0; i < KEYS; i++) {
        assert_int_equal(response->kvs[i]->lease, i % 3 == 0 ? 0 : lease);
    }
}

static void test_keys_only_has_the_leases_at_every_step(void **state)
{
    (void)state;
    struct kv_fixture bed;
    char key[8];
    int error;
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest all = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest granting = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT, deleting = granting;
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    grant.id = grant.ttl = 60;
    granting.lease_grant = &grant;
    kv_fixture_open(&bed, &purging);
    kv_fixture_apply(&bed, &granting, &error);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "k%03u", i);
        kv_fixture_put(&bed, key, "v", i % 3 == 0 ? 0 : grant.id);
    }
    int64_t before = kv_revision(bed.kv);
    all.key = kv_fixture_bytes("k");
    all.range_end = kv_fixture_bytes("l");
    deleting.header = &header;
    deleting.delete_range = &all;
    struct kv_apply apply = {.index = ++bed.index,
                             .term = bed.term,
                             .type = KV_ENTRY_NORMAL,
                             .data = pb_pack(&deleting.base, &bed.arena),
                             .arena = &bed.arena};
    kv_apply_begin(bed.kv, &apply);
    do {
        expect_leases(&bed, before, grant.id);
    } while (kv_apply_step(bed.kv, &apply, KEYS / 10) == KV_MORE);
    assert_true(kv_bulk_deleting(bed.kv));
    do {
        expect_leases(&bed, before, grant.id);
    } while (kv_bulk_delete_step(bed.kv, KEYS / 10) == KV_MORE);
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

static void test_the_backend_is_the_same(void **state)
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

/* --- watchers ----------------------------------------------------------------------------------------------------- */

#define WATCHERS 6

struct watched {
    struct kv_fixture bed;
    struct watch_hub *hub;
    struct watch_stream *stream;
    uint64_t now_ms;
    size_t events[WATCHERS];
    bool canceled[WATCHERS];
};

static void ready(struct watch_stream *stream, void *arg)
{
    (void)stream, (void)arg;
}

static void pull_all(struct watched *w)
{
    struct watch_out out = {0};
    assert_false(watch_pull(w->stream, &out, SIZE_MAX));
    for (struct bytes rest = buffer_bytes(&out.bytes); rest.len > 0;) {
        struct bytes message = bytes_of(rest.data + 5, get_be32(rest.data + 1));
        const Etcdserverpb__WatchResponse *response = (const Etcdserverpb__WatchResponse *)pb_unpack(
            &etcdserverpb__watch_response__descriptor, message, &w->bed.arena, NULL);
        w->events[response->watch_id] += response->n_events;
        w->canceled[response->watch_id] |= response->canceled;
        rest = bytes_skip(rest, 5 + message.len);
    }
    watch_out_free(&out);
}

/* Compaction runs first, so that it removes whatever it is allowed to. */
static void run_turns(struct watched *w, bool client_reads)
{
    for (unsigned turn = 0; turn < 200; turn++) {
        kv_bulk_delete_step(w->bed.kv, KEYS / 10);
        kv_fixture_compact_run(&w->bed);
        if (client_reads) {
            pull_all(w);
        }
        watch_step(w->hub, w->now_ms, 100);
    }
}

/* Watchers 0 to 2 are outside the deleted range. The stream's credit is so small that one unread put fills it,
 * and watchers 3 to 5 are parked until the client reads. */
static void delete_put_and_compact(struct watched *w)
{
    static const char *const ranges[WATCHERS][2] = {{"a", ""},   {"b", "k"},   {"l", "zz"},
                                                    {"a", "zz"}, {"k2", "k3"}, {"k299", ""}};
    *w = (struct watched){.now_ms = 60000};
    fill(&w->bed, &purging);
    const struct watch_config config = {
        .source = kv_watch_source(w->bed.kv), .ready = ready, .stream_credit_bytes = 100};
    w->hub = watch_hub_new(&config, 0);
    kv_set_watch(w->bed.kv, w->hub);
    w->stream = watch_stream_open(w->hub, NULL, 0);
    for (size_t i = 0; i < WATCHERS; i++) {
        watch_create(w->stream,
                     &(struct watch_request){.key = bytes_str(ranges[i][0]), .range_end = bytes_str(ranges[i][1])});
    }
    pull_all(w);
    kv_fixture_put(&w->bed, "a", "before", 0);
    watch_step(w->hub, w->now_ms, 100);
    kv_fixture_delete(&w->bed, "k", kv_fixture_bytes("l"));
    assert_int_equal(watch_stats(w->hub).slow_watchers, 3);
    kv_fixture_put(&w->bed, "a", "after", 0);
    assert_int_equal(kv_fixture_compact(&w->bed, kv_revision(w->bed.kv)), 0);
}

static void close_watched(struct watched *w)
{
    watch_check(w->hub, true);
    watch_hub_free(w->hub);
    kv_set_watch(w->bed.kv, NULL);
    kv_fixture_close(&w->bed);
}

static void test_a_compaction_cancels_no_watcher_that_was_synced(void **state)
{
    (void)state;
    static const size_t expected[WATCHERS] = {2, 0, 0, KEYS + 2, 100, 1};
    struct watched w;
    delete_put_and_compact(&w);
    run_turns(&w, true);
    for (size_t i = 0; i < WATCHERS; i++) {
        assert_false(w.canceled[i]);
        assert_int_equal(w.events[i], expected[i]);
    }
    assert_int_equal(kv_compact_state(w.bed.kv), KV_COMPACT_IDLE);
    close_watched(&w);
}

static void test_a_stalled_stream_does_not_hold_up_the_compaction(void **state)
{
    (void)state;
    struct watched w;
    delete_put_and_compact(&w);
    run_turns(&w, false);
    assert_int_equal(kv_compact_state(w.bed.kv), KV_COMPACT_WAIT);
    w.now_ms += 1000;
    run_turns(&w, false);
    assert_int_equal(kv_compact_state(w.bed.kv), KV_COMPACT_IDLE);
    run_turns(&w, true);
    assert_true(w.canceled[4] && w.events[4] == 0);
    assert_false(w.canceled[0]);
    close_watched(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_is_over_for_everybody_before_it_is_carried_out),
        cmocka_unit_test(test_keys_only_has_the_leases_at_every_step),
        cmocka_unit_test(test_the_backend_is_the_same),
        cmocka_unit_test(test_a_crash_in_the_middle_is_made_good_by_the_log),
        cmocka_unit_test(test_a_compaction_cancels_no_watcher_that_was_synced),
        cmocka_unit_test(test_a_stalled_stream_does_not_hold_up_the_compaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
