/* Verifying the SHA-256 of a large snapshot on another thread while it is read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/random.h"
#include "snapshot/bbolt/checksum.h"
#include "snapshot/stream/blocks.h"
#include "tests/support/snapshot_sample.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* 20 MB, which is enough for the reader to start a thread. */
enum { ROWS = 2500, VALUE_BYTES = 8000, BLOCK = 1 << 20, PAGE = 4096 };

static struct buffer snapshot;

static int make_snapshot(void **state)
{
    static uint8_t keys[ROWS][17], values[ROWS + VALUE_BYTES];
    static struct backend_op ops[ROWS];
    struct random random;
    (void)state;
    random_seed(&random, 1);
    for (size_t i = 0; i < sizeof values; i++) {
        values[i] = (uint8_t)random_next(&random);
    }
    for (size_t i = 0; i < ROWS; i++) {
        put_be64(keys[i], i + 1);
        ops[i] =
            (struct backend_op){BACKEND_PUT, BACKEND_KEY, bytes_of(keys[i], 17), bytes_of(values + i, VALUE_BYTES)};
    }
    struct backend *backend = backend_open_memory();
    const struct backend_batch batch = {.ops = ops, .count = ROWS, .index = 1, .term = 1};
    assert_int_equal(backend_commit(backend, &batch), 0);
    sample_export(backend, true, BLOCK, &snapshot);
    backend_close(backend);
    return 0;
}

static int free_snapshot(void **state)
{
    (void)state;
    buffer_free(&snapshot);
    return 0;
}

/* Stands in for a compressed file, and counts the blocks that it decodes. */
struct decoder {
    struct snapshot_blocks blocks; /* must be the first field */
    uint64_t decoded, unreadable;  /* unreadable: a block's number; 0 = none */
};

static uint64_t find_block(const struct snapshot_blocks *blocks, uint64_t offset, uint64_t *begin)
{
    (void)blocks;
    *begin = offset - offset % BLOCK;
    return offset / BLOCK;
}

static int decode_block(struct snapshot_blocks *blocks, uint64_t number, struct buffer *out, int *error_number)
{
    struct decoder *d = (struct decoder *)blocks;
    struct bytes rest = bytes_skip(buffer_bytes(&snapshot), (size_t)number * BLOCK);
    if (number != 0 && number == d->unreadable) {
        *error_number = EBADMSG;
        return ERR_IO;
    }
    d->decoded++;
    buffer_append(out, rest.data, rest.len < BLOCK ? rest.len : BLOCK);
    return 0;
}

static struct decoder decoder_new(uint64_t unreadable)
{
    return (struct decoder){.blocks = {.source = {.size = snapshot.len, .read = snapshot_blocks_read},
                                       .find = find_block,
                                       .make = decode_block},
                            .unreadable = unreadable};
}

struct outcome {
    struct snapshot_visitor visitor; /* must be the first field */
    int result;
    size_t rows;
    bool mismatch;
};

static int skip_bucket(struct snapshot_visitor *visitor, struct bytes name)
{
    (void)visitor;
    (void)name;
    return 0;
}

static int count_row(struct snapshot_visitor *visitor, struct bytes key, struct bytes value)
{
    (void)key;
    ((struct outcome *)visitor)->rows += value.len == VALUE_BYTES;
    return 0;
}

/* Stops after `most_rows`. */
static struct outcome read_in_parallel(struct snapshot_source *source, bool shared, size_t most_rows)
{
    struct outcome o = {.visitor = {.bucket = skip_bucket, .row = count_row}, .result = SNAPSHOT_MORE};
    struct snapshot_reader *r = snapshot_reader_new(source, true);
    snapshot_reader_verify_in_parallel(r, shared);
    while (o.result == SNAPSHOT_MORE && o.rows < most_rows) {
        o.result = snapshot_reader_step(r, &o.visitor, 100);
    }
    o.mismatch = snapshot_reader_checksum_mismatch(r) != NULL;
    assert_int_equal(o.result < 0, snapshot_reader_reason(r)[0] != '\0');
    snapshot_reader_free(r);
    return o;
}

static void test_a_compressed_snapshot_is_decoded_about_once(void **state)
{
    (void)state;
    struct decoder d = decoder_new(0);
    struct outcome o = read_in_parallel(&d.blocks.source, false, SIZE_MAX);
    snapshot_blocks_free(&d.blocks);
    assert_int_equal(o.result, SNAPSHOT_DONE);
    assert_int_equal(o.rows, ROWS);
    assert_in_range(d.decoded, snapshot.len / BLOCK, snapshot.len / BLOCK * 5 / 4);
}

/* In a value, which only the SHA-256 covers; in the ID of the first leaf, which stops the reader; in the SHA-256. */
static void test_a_flipped_bit_is_reported_as_a_mismatch(void **state)
{
    (void)state;
    const size_t offsets[] = {snapshot.len / 2 / PAGE * PAGE + PAGE / 2, 2 * (size_t)PAGE, snapshot.len - 1};
    for (size_t i = 0; i < 2 * (sizeof offsets / sizeof offsets[0]); i++) {
        const bool shared = i % 2 == 1;
        struct decoder d = decoder_new(0);
        struct snapshot_memory memory;
        snapshot_memory_init(&memory, buffer_bytes(&snapshot));
        snapshot.data[offsets[i / 2]] ^= 1;
        struct outcome o = read_in_parallel(shared ? &memory.source : &d.blocks.source, shared, SIZE_MAX);
        snapshot.data[offsets[i / 2]] ^= 1;
        snapshot_blocks_free(&d.blocks);
        assert_int_equal(o.result, ERR_CORRUPT_DATA);
        assert_true(o.mismatch);
    }
}

static void test_a_failed_read_is_not_reported_as_a_mismatch(void **state)
{
    (void)state;
    char reason[SNAPSHOT_CHECKSUM_TEXT];
    struct decoder d = decoder_new(3);
    struct outcome o = read_in_parallel(&d.blocks.source, false, SIZE_MAX);
    assert_int_equal(o.result, ERR_IO);
    assert_false(o.mismatch);
    assert_int_equal(snapshot_checksum_end(snapshot_checksum_begin(&d.blocks.source, false), reason), ERR_IO);
    assert_string_equal(reason, strerror(EBADMSG));
    snapshot_blocks_free(&d.blocks);
}

static void test_a_reader_can_be_freed_while_its_thread_runs(void **state)
{
    (void)state;
    struct decoder d = decoder_new(0);
    struct outcome o = read_in_parallel(&d.blocks.source, false, 300);
    snapshot_blocks_free(&d.blocks);
    assert_int_equal(o.result, SNAPSHOT_MORE);
    assert_in_range(d.decoded, 1, snapshot.len / BLOCK / 2);
}

/* etcd's pages are in no particular order. */
static void test_offers_may_overlap_skip_and_jump(void **state)
{
    (void)state;
    char reason[SNAPSHOT_CHECKSUM_TEXT];
    struct random random;
    struct decoder d = decoder_new(0);
    struct snapshot_checksum *c = snapshot_checksum_begin(&d.blocks.source, false);
    random_seed(&random, 2);
    for (size_t around = 0; around < snapshot.len / 2; around += 100000) {
        size_t offset = around + (size_t)(random_next(&random) % 500000), len = (size_t)(random_next(&random) % 400000);
        snapshot_checksum_offer(c, offset, bytes_of(snapshot.data + offset, len));
    }
    assert_int_equal(snapshot_checksum_end(c, reason), 0);
    snapshot_blocks_free(&d.blocks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_compressed_snapshot_is_decoded_about_once),
        cmocka_unit_test(test_a_flipped_bit_is_reported_as_a_mismatch),
        cmocka_unit_test(test_a_failed_read_is_not_reported_as_a_mismatch),
        cmocka_unit_test(test_a_reader_can_be_freed_while_its_thread_runs),
        cmocka_unit_test(test_offers_may_overlap_skip_and_jump),
    };
    return cmocka_run_group_tests(tests, make_snapshot, free_snapshot);
}
