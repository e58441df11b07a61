/* Watches make progress through a revision that exceeds every memory limit and takes seconds to collect. */
#include "tests/support/watch_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { KEYS = 600, VALUE_BYTES = 1000, HELD_BYTES = 10000, PULL_BYTES = 2000, READERS = 3, STEP_MS = 100 };
enum { REVISION_BYTES = KEYS * VALUE_BYTES, STEPS = 300, STOPPED = 1 << 30 };

struct reader {
    struct watch_stream *stream;
    int ready;
    unsigned delay_steps, waited_steps; /* before each pull */
    struct buffer received;
    size_t events, previous, fragments, canceled;
};

struct bed {
    struct watch_fixture store;
    struct watch_hub *hub;
    struct reader readers[READERS];
    uint64_t now_ms;
};

static void change_all(struct bed *bed, bool tombstone)
{
    static const uint8_t value[VALUE_BYTES];
    watch_publish_begin(bed->hub, bed->store.current + 1);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%03d", i);
        watch_fixture_change(&bed->store, i, bytes_str(key), tombstone, bytes_of(value, sizeof value));
    }
    watch_publish_end(bed->hub);
    bed->store.current++;
}

static int setup(void **state)
{
    static struct bed bed;
    bed = (struct bed){0};
    const struct watch_config config = {
        .ring_bytes = 1000, .stream_credit_bytes = 2000, .held_bytes = HELD_BYTES, .max_request_bytes = 1};
    bed.hub = watch_fixture_hub(&bed.store, config);
    for (int i = 0; i < READERS; i++) {
        bed.readers[i].stream = watch_stream_open(bed.hub, &bed.readers[i].ready, 0);
    }
    change_all(&bed, false);
    *state = &bed;
    return 0;
}

static int teardown(void **state)
{
    struct bed *bed = *state;
    for (int i = 0; i < READERS; i++) {
        buffer_free(&bed->readers[i].received);
    }
    watch_hub_free(bed->hub);
    watch_fixture_free(&bed->store);
    return 0;
}

static void pull(struct reader *r)
{
    struct watch_out out = {.may_split = true};
    struct arena arena = {0};
    r->waited_steps = 0;
    r->ready = watch_pull(r->stream, &out, PULL_BYTES);
    assert_in_range(out.bytes.len, 0, 10 * PULL_BYTES);
    watch_fixture_flatten(&out, &r->received);
    while (r->received.len > 0 && r->received.len >= 5 + get_be32(r->received.data + 1)) {
        const Etcdserverpb__WatchResponse *response = watch_fixture_message(&r->received, &arena);
        r->events += response->n_events;
        r->fragments += response->fragment != 0;
        r->canceled += response->canceled != 0;
        for (size_t i = 0; i < response->n_events; i++) {
            r->previous += response->events[i]->prev_kv != NULL;
        }
    }
    arena_free(&arena);
    watch_out_free(&out);
}

static void run(struct bed *bed, unsigned steps)
{
    for (; steps > 0; steps--) {
        bed->now_ms += STEP_MS;
        if (watch_busy(bed->hub) || watch_deadline(bed->hub) <= bed->now_ms || bed->readers[0].ready > 0) {
            watch_step(bed->hub, bed->now_ms, 100);
        }
        for (struct reader *r = bed->readers; r < bed->readers + READERS; r++) {
            if (r->ready > 0 && r->waited_steps++ >= r->delay_steps) {
                pull(r);
            }
        }
        watch_check(bed->hub, true);
    }
}

static struct reader *watch_all(struct bed *bed, int reader, struct watch_request request)
{
    struct reader *r = &bed->readers[reader];
    request.key = bytes_str("k");
    request.range_end = bytes_str("l");
    watch_create(r->stream, &request);
    pull(r);
    return r;
}

static void stop_within_a_message(struct bed *bed, struct reader *r)
{
    for (int i = 0; i < STEPS && r->received.len == 0; i++) {
        run(bed, 1);
    }
    assert_int_not_equal(r->received.len, 0);
    r->delay_steps = STOPPED;
}

static void test_synced_watchers_get_it_with_prev_kv_and_in_fragments(void **state)
{
    struct bed *bed = *state;
    const struct reader *whole = watch_all(bed, 0, (struct watch_request){.prev_kv = true});
    const struct reader *split = watch_all(bed, 1, (struct watch_request){.prev_kv = true, .fragment = true});
    change_all(bed, true);
    watch_fixture_put(&bed->store, "knext", "v");
    run(bed, STEPS);
    assert_int_equal(whole->events, KEYS + 1);
    assert_int_equal(whole->previous, KEYS);
    assert_int_equal(split->events, KEYS + 1);
    assert_int_equal(split->fragments, 1);
}

static void test_a_reader_that_always_seems_stalled_gets_it(void **state)
{
    struct bed *bed = *state;
    struct reader *r = watch_all(bed, 0, (struct watch_request){.start_revision = 1});
    r->delay_steps = 50;
    run(bed, 5 * STEPS);
    assert_int_equal(r->events, KEYS);
}

static void test_a_stopped_reader_releases_it_and_gets_it_later(void **state)
{
    struct bed *bed = *state;
    const struct reader *live = watch_all(bed, 0, (struct watch_request){.start_revision = 1});
    struct reader *stopped = watch_all(bed, 1, (struct watch_request){.start_revision = 1});
    stopped->delay_steps = STOPPED;
    run(bed, STEPS);
    assert_int_equal(live->events, KEYS);
    assert_in_range(watch_stats(bed->hub).held_bytes, 0, HELD_BYTES);
    stopped->delay_steps = 0;
    run(bed, STEPS);
    assert_int_equal(stopped->events, KEYS);
}

static void test_the_watchers_of_a_stream_share_one_sweep(void **state)
{
    struct bed *bed = *state;
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%03d", i);
        watch_create(bed->readers[0].stream, &(struct watch_request){.key = bytes_str(key), .start_revision = 1});
    }
    run(bed, STEPS + KEYS / 2);
    assert_int_equal(bed->readers[0].events, KEYS);
}

static void test_bulk_deletes_do_not_restart_the_sweep(void **state)
{
    struct bed *bed = *state;
    const struct reader *r = watch_all(bed, 0, (struct watch_request){.start_revision = 1});
    for (int i = 0; i < STEPS / 5; i++) {
        watch_publish_later(bed->hub, ++bed->store.current, bytes_str("x"), bytes_str("y"));
        run(bed, 5);
    }
    assert_int_equal(r->events, KEYS);
}

static void test_a_started_response_survives_compaction_and_cancellation(void **state)
{
    struct bed *bed = *state;
    struct reader *r = watch_all(bed, 0, (struct watch_request){.prev_kv = true});
    change_all(bed, true);
    stop_within_a_message(bed, r);
    bed->store.compacted = bed->store.current;
    watch_cancel(r->stream, 0);
    r->delay_steps = 0;
    run(bed, STEPS);
    assert_int_equal(r->previous, KEYS);
    assert_int_equal(r->canceled, 1);
}

static void test_a_watcher_stays_synced_during_a_large_response(void **state)
{
    struct bed *bed = *state;
    struct reader *r = watch_all(bed, 0, (struct watch_request){.prev_kv = true});
    change_all(bed, true);
    stop_within_a_message(bed, r);
    watch_fixture_put(&bed->store, "k1", "v");
    watch_fixture_put(&bed->store, "k2", "v");
    run(bed, STEPS);
    assert_int_equal(watch_stats(bed->hub).slow_watchers, 0);
}

static void test_stopped_readers_hoard_only_if_they_hold_different_events(void **state)
{
    struct bed *bed = *state;
    const struct watch_request request = {.start_revision = 1};
    struct reader *first = watch_all(bed, 0, request), *second = watch_all(bed, 1, request);
    stop_within_a_message(bed, first);
    stop_within_a_message(bed, second);
    assert_in_range(watch_stats(bed->hub).held_bytes, REVISION_BYTES, 2 * REVISION_BYTES);
    assert_false(watch_stream_hoards(first->stream));
    struct reader *late = watch_all(bed, 2, request);
    stop_within_a_message(bed, late);
    assert_true(watch_stream_hoards(first->stream));
    watch_stream_close(late->stream);
    run(bed, STEPS);
    assert_false(watch_stream_hoards(first->stream));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_synced_watchers_get_it_with_prev_kv_and_in_fragments),
        TEST(test_a_reader_that_always_seems_stalled_gets_it),
        TEST(test_a_stopped_reader_releases_it_and_gets_it_later),
        TEST(test_the_watchers_of_a_stream_share_one_sweep),
        TEST(test_bulk_deletes_do_not_restart_the_sweep),
        TEST(test_a_started_response_survives_compaction_and_cancellation),
        TEST(test_a_watcher_stays_synced_during_a_large_response),
        TEST(test_stopped_readers_hoard_only_if_they_hold_different_events),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
