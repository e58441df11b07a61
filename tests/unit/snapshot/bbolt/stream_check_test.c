/* The stream check passes every file that kedge writes, and no file that the reader refuses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "snapshot/bbolt/page_tree.h"
#include "snapshot/bbolt/stream_check.h"
#include "tests/support/snapshot_sample.h"

struct shape {
    uint64_t rows;
    size_t key_bytes, value_bytes;
};

struct file {
    struct page_tree_sink sink; /* first */
    struct buffer bytes;
};

static void append(struct page_tree_sink *sink, const void *data, size_t len)
{
    buffer_append(&((struct file *)sink)->bytes, data, len);
}

/* Two buckets: one of this shape, and an empty one. */
static struct buffer file_of(struct shape shape)
{
    static uint8_t key[PAGE_BYTES], zeroes[8 * PAGE_BYTES];
    uint8_t buckets[2][PAGE_BUCKET];
    struct file file = {.sink = {.next_page = 2, .put = append}};
    struct page_tree tree = {0};
    append(&file.sink, zeroes, (size_t)2 * PAGE_BYTES);
    for (int i = 0; i < 2; i++) {
        page_tree_begin(&tree, &file.sink);
        for (uint64_t row = 1; i == 0 && row <= shape.rows; row++) {
            put_be64(key, row);
            page_tree_add(&tree, bytes_of(key, shape.key_bytes), bytes_of(zeroes, shape.value_bytes), false);
        }
        page_bucket_put(buckets[i], page_tree_end(&tree));
    }
    page_tree_begin(&tree, &file.sink);
    page_tree_add(&tree, bytes_str("key"), bytes_of(buckets[0], PAGE_BUCKET), true);
    page_tree_add(&tree, bytes_str("lease"), bytes_of(buckets[1], PAGE_BUCKET), true);
    struct page_meta meta = {.page_bytes = PAGE_BYTES, .root = page_tree_end(&tree), .freelist = PAGE_NO_FREELIST};
    meta.high_water = file.sink.next_page;
    page_meta_put(file.bytes.data, 0, &meta);
    page_meta_put(file.bytes.data + PAGE_BYTES, 1, &meta);
    page_tree_free(&tree);
    return file.bytes;
}

static enum stream_check_state check_in_chunks(struct bytes file, size_t chunk)
{
    struct stream_check *check = stream_check_new();
    enum stream_check_state state = STREAM_CHECK_MORE;
    for (size_t at = 0; at < file.len; at += chunk) {
        state = stream_check_feed(check, bytes_of(file.data + at, chunk < file.len - at ? chunk : file.len - at));
    }
    stream_check_free(check);
    return state;
}

static void test_every_shape_of_tree_passes_in_pieces_of_any_size(void **state)
{
    (void)state;
    static const struct shape shapes[] = {{0, 8, 0},       {1, 8, 0},     {5000, 17, 10}, {300, 8, 3000},
                                          {20, 17, 30000}, {100, 900, 0}, {33, 3000, 0}};
    static const size_t chunks[] = {13, PAGE_BYTES, PAGE_BYTES + 5, 1 << 20};
    for (size_t i = 0; i < sizeof shapes / sizeof shapes[0]; i++) {
        struct buffer file = file_of(shapes[i]);
        for (size_t k = 0; k < sizeof chunks / sizeof chunks[0]; k++) {
            assert_int_equal(check_in_chunks(buffer_bytes(&file), chunks[k]), STREAM_CHECK_VALID);
        }
        assert_int_equal(check_in_chunks(bytes_of(file.data, file.len - 1), PAGE_BYTES), STREAM_CHECK_MORE);
        buffer_free(&file);
    }
}

static void test_an_export_passes_and_a_snapshot_of_etcd_is_left_to_the_reader(void **state)
{
    (void)state;
    struct buffer own = {0}, etcd = {0};
    struct backend *backend = backend_open_memory();
    sample_export(backend, true, 1 << 20, &own);
    assert_int_equal(check_in_chunks(buffer_bytes(&own), 1000), STREAM_CHECK_VALID);
    sample_unpack("tests/data/etcd/snapshot.db.gz", &etcd);
    assert_int_equal(check_in_chunks(buffer_bytes(&etcd), 1000), STREAM_CHECK_UNKNOWN);
    backend_close(backend);
    buffer_free(&own);
    buffer_free(&etcd);
}

/* Changes the start of each page, and every other byte that is not zero: all headers, elements and keys. */
static void test_no_corrupt_file_passes_that_the_reader_refuses(void **state)
{
    (void)state;
    static const uint8_t changes[] = {1, 2, 5, 255, 254};
    struct buffer file = file_of((struct shape){.rows = 22, .key_bytes = 900});
    unsigned refused = 0;
    for (size_t at = 0; at < file.len; at++) {
        uint8_t before = file.data[at];
        for (size_t i = 0; i < sizeof changes && (before != 0 || at % PAGE_BYTES < PAGE_HEAD + PAGE_ELEMENT); i++) {
            const char *reason;
            file.data[at] = (uint8_t)(before + changes[i]);
            if (check_in_chunks(buffer_bytes(&file), file.len) != STREAM_CHECK_VALID) {
                refused++;
            } else if (sample_read(buffer_bytes(&file), false, NULL, &reason) != 0) {
                fail_msg("byte %zu plus %u passes, but the reader says: %s", at, changes[i], reason);
            }
        }
        file.data[at] = before;
    }
    assert_true(refused > 1000);
    buffer_free(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_shape_of_tree_passes_in_pieces_of_any_size),
        cmocka_unit_test(test_an_export_passes_and_a_snapshot_of_etcd_is_left_to_the_reader),
        cmocka_unit_test(test_no_corrupt_file_passes_that_the_reader_refuses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
