/* The cost of catching up grows with the history that watchers ask for, and no faster. */
#include "tests/support/watch_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { RECORDS = 6000, STREAMS = 100, CREDIT_BYTES = 4000, BUDGET = 200 };

struct bed {
    struct watch_fixture store;
    struct watch_hub *hub;
    struct watch_stream *streams[STREAMS];
    int ready[STREAMS];
    int64_t first;
    size_t steps;
};

static struct bytes key_of(int record)
{
    static char key[16];
    snprintf(key, sizeof key, "k%05d", record);
    return bytes_str(key);
}

static int setup(void **state)
{
    static struct bed bed;
    bed = (struct bed){0};
    bed.hub = watch_fixture_hub(&bed.store, (struct watch_config){.stream_credit_bytes = CREDIT_BYTES});
    bed.first = bed.store.current + 1;
    for (int i = 0; i < RECORDS; i++) {
        watch_fixture_put(&bed.store, (const char *)key_of(i).data, "value");
    }
    for (int i = 0; i < STREAMS; i++) {
        bed.streams[i] = watch_stream_open(bed.hub, &bed.ready[i], 0);
    }
    *state = &bed;
    return 0;
}

static int teardown(void **state)
{
    struct bed *bed = *state;
    watch_hub_free(bed->hub);
    watch_fixture_free(&bed->store);
    return 0;
}

static void watch_all(struct bed *bed, int stream, int record)
{
    const struct watch_request request = {
        .key = bytes_str("k"), .range_end = bytes_str("l"), .start_revision = bed->first + record};
    watch_create(bed->streams[stream], &request);
}

static void watch_each(struct bed *bed, int stream)
{
    for (int i = 0; i < RECORDS; i++) {
        watch_create(bed->streams[stream], &(struct watch_request){.key = key_of(i), .start_revision = bed->first});
    }
}

/* The first `readers` streams are slow: they read only when the hub has nothing else to do. */
static void deliver(struct bed *bed, int readers, size_t events)
{
    struct watch_out out = {0};
    do {
        watch_out_reset(&out);
        while (watch_step(bed->hub, 0, BUDGET)) {
            bed->steps++;
        }
        for (int i = 0; i < readers; i++) {
            if (bed->ready[i] > 0) {
                bed->ready[i] = watch_pull(bed->streams[i], &out, SIZE_MAX);
            }
        }
    } while (out.total > 0);
    watch_out_free(&out);
    watch_check(bed->hub, true);
    assert_int_equal(watch_stats(bed->hub).events, events);
}

static void test_the_history_between_streams_is_skipped(void **state)
{
    struct bed *bed = *state;
    for (int i = 0; i < 4; i++) {
        watch_all(bed, i, i * RECORDS / 4);
    }
    deliver(bed, 4, RECORDS * 5 / 2);
    assert_in_range(bed->store.records_read, RECORDS, RECORDS * 3);
}

static void test_streams_at_one_revision_share_their_reads(void **state)
{
    struct bed *bed = *state;
    for (int i = 0; i < STREAMS; i++) {
        watch_all(bed, i, 0);
    }
    deliver(bed, STREAMS, (size_t)RECORDS * STREAMS);
    assert_in_range(bed->store.records_read, RECORDS, RECORDS * 5 / 4);
}

static void test_the_watchers_of_a_full_stream_pause_together(void **state)
{
    struct bed *bed = *state;
    watch_each(bed, 0);
    deliver(bed, 1, RECORDS);
    assert_in_range(bed->store.records_read, RECORDS, RECORDS * 5 / 4);
    assert_in_range(bed->steps, 1, RECORDS * 20 / BUDGET);
    assert_int_equal(watch_stats(bed->hub).slow_watchers, 0);
}

static void test_stopped_readers_add_no_work_to_each_event(void **state)
{
    struct bed *bed = *state;
    for (int i = 0; i < STREAMS; i++) {
        watch_all(bed, i, 0);
    }
    deliver(bed, 1, RECORDS);
    assert_in_range(bed->steps, 1, RECORDS * 20 / BUDGET);
}

static void test_an_earlier_watcher_repeats_nothing_for_the_others(void **state)
{
    struct bed *bed = *state;
    watch_each(bed, 0);
    deliver(bed, 0, 0);
    watch_all(bed, 0, 0);
    deliver(bed, 1, (size_t)RECORDS * 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_history_between_streams_is_skipped),
        TEST(test_streams_at_one_revision_share_their_reads),
        TEST(test_the_watchers_of_a_full_stream_pause_together),
        TEST(test_stopped_readers_add_no_work_to_each_event),
        TEST(test_an_earlier_watcher_repeats_nothing_for_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
