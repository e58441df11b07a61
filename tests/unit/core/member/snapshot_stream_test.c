/* An image on its way out: whole and as the store was, no more than a piece ahead of who takes it, and ended well
 * whoever ends it. */
#include "core/member/snapshot_stream.h"

#include "tests/support/core_fixture.h"
#include "tests/support/snapshot_sample.h"
#include <openssl/sha.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { VALUE_BYTES = 100000, PUTS = 8 };

struct taker {
    struct snapshot_stream feed;
    struct core_fixture bed;
    struct snapshot_chunk chunk;
    struct buffer bytes;
    unsigned opened, ready, failed, closed;
    int error;
};

static struct taker *of_feed(struct snapshot_stream *feed)
{
    return container_of(feed, struct taker, feed);
}

static void opened(struct snapshot_stream *feed)
{
    of_feed(feed)->opened++;
}

static void ready(struct snapshot_stream *feed)
{
    of_feed(feed)->ready++;
}

static void failed(struct snapshot_stream *feed, int error)
{
    of_feed(feed)->failed++;
    of_feed(feed)->error = error;
    snapshot_stream_close(feed);
}

static void closed(struct snapshot_stream *feed)
{
    of_feed(feed)->closed++;
}

/* Of a store of some hundred kilobytes. */
static void taker_open(struct taker *t)
{
    static const struct snapshot_consumer target = {
        .opened = opened, .ready = ready, .failed = failed, .closed = closed};
    core_fixture_open(&t->bed);
    core_fixture_ready(&t->bed);
    for (int i = 0; i < PUTS; i++) {
        struct bed_request put;
        char key[] = {(char)('a' + i), '\0'};
        assert_int_equal(core_fixture_put_bytes(&t->bed, &put, key, VALUE_BYTES), 0);
        core_fixture_run(&t->bed);
    }
    t->feed = (struct snapshot_stream){.target = &target, .chunk_blobs = 2, .checksum = true};
    assert_int_equal(snapshot_stream_open(&t->feed, t->bed.core), 0);
}

static void taker_close(struct taker *t)
{
    assert_int_equal(t->closed, 1);
    core_fixture_close(&t->bed);
    buffer_free(&t->bytes);
}

static bool take(struct taker *t)
{
    if (!snapshot_stream_take(&t->feed, &t->chunk)) {
        return false;
    }
    for (size_t i = 0; i < t->chunk.count; i++) {
        struct bytes blob = shared_bytes(t->chunk.blobs[i]);
        buffer_append(&t->bytes, blob.data, blob.len);
    }
    snapshot_chunk_free(&t->chunk);
    return true;
}

static void test_the_snapshot_is_whole_and_its_checksum_comes_with_the_last_piece(void **state)
{
    (void)state;
    struct taker t = {0};
    uint8_t checksum[SNAPSHOT_CHECKSUM];
    const char *reason;
    taker_open(&t);
    core_fixture_run(&t.bed);
    assert_int_equal(t.opened, 1);
    assert_int_equal(t.feed.view->revision, 1 + PUTS);
    while (!t.chunk.last) {
        assert_true(take(&t));
        core_fixture_run(&t.bed);
    }
    assert_int_equal(t.bytes.len, snapshot_stream_bytes(&t.feed));
    assert_in_range(t.bytes.len, PUTS * VALUE_BYTES, 2 * PUTS * VALUE_BYTES);
    SHA256(t.bytes.data, t.bytes.len, checksum);
    assert_memory_equal(t.chunk.checksum, checksum, sizeof checksum);
    assert_int_equal(sample_read(buffer_bytes(&t.bytes), false, NULL, &reason), 0);
    snapshot_stream_close(&t.feed);
    taker_close(&t);
}

static void test_a_piece_is_made_ahead_and_the_next_one_only_when_it_was_taken(void **state)
{
    (void)state;
    struct taker t = {0};
    taker_open(&t);
    core_fixture_run(&t.bed);
    assert_int_equal(t.ready, 1);
    core_fixture_advance(&t.bed, 1000);
    assert_int_equal(t.ready, 1); /* nobody has asked since */
    t.bed.work_held = true;
    assert_true(take(&t));
    assert_int_equal(t.bytes.len, 2 * SNAPSHOT_BLOB_BYTES);
    assert_false(take(&t)); /* the worker is at it */
    assert_int_equal(t.ready, 1);
    t.bed.work_held = false;
    core_fixture_run(&t.bed);
    assert_int_equal(t.ready, 2);
    assert_true(take(&t));
    snapshot_stream_close(&t.feed); /* while the worker makes the third one */
    assert_int_equal(t.closed, 0);
    core_fixture_run(&t.bed);
    taker_close(&t);
}

static void test_who_takes_nothing_for_thirty_seconds_loses_it(void **state)
{
    (void)state;
    struct taker t = {0};
    taker_open(&t);
    core_fixture_run(&t.bed);
    core_fixture_advance(&t.bed, 20000);
    snapshot_stream_progress(&t.feed);
    core_fixture_advance(&t.bed, 29000);
    assert_int_equal(t.failed, 0);
    core_fixture_advance(&t.bed, 2000);
    assert_int_equal(t.failed, 1);
    assert_int_equal(t.error, ERR_TIMEOUT);
    taker_close(&t);
}

static void test_a_member_that_stops_ends_it_at_any_time(void **state)
{
    (void)state;
    for (int turns = 0; turns < 12; turns++) {
        struct taker t = {0};
        taker_open(&t);
        for (int i = 0; i < turns; i++) {
            core_fixture_turn(&t.bed);
        }
        core_fixture_stop(&t.bed);
        assert_int_equal(t.failed, 1);
        assert_int_equal(t.error, ERR_STOPPED);
        taker_close(&t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_snapshot_is_whole_and_its_checksum_comes_with_the_last_piece),
        cmocka_unit_test(test_a_piece_is_made_ahead_and_the_next_one_only_when_it_was_taken),
        cmocka_unit_test(test_who_takes_nothing_for_thirty_seconds_loses_it),
        cmocka_unit_test(test_a_member_that_stops_ends_it_at_any_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
