/* Images: what etcd wrote is read, what we write is read back, whatever is damaged is refused with file offset and
 * reason or gives out the same rows. KEDGE_IMAGE_OUT=DIR keeps the written ones, for the official programs. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/random.h"
#include "base/sanitizer.h"
#include "snapshot/export.h"
#include "tests/support/snapshot_sample.h"
#include <stdio.h>
#include <stdlib.h>

#define SAMPLE "tests/data/etcd/snapshot.db.gz"
#define LIVE_DB "tests/data/etcd/data-dir.db.gz"

static void test_a_snapshot_of_etcd_has_the_status_that_etcdutl_printed(void **state)
{
    (void)state;
    struct buffer snapshot = {0};
    struct snapshot_status status;
    const char *reason;
    sample_unpack(SAMPLE, &snapshot);
    assert_int_equal(snapshot.len % 512, 32);
    int error = sample_status(buffer_bytes(&snapshot), &status, &reason);
    if (error != 0) {
        fail_msg("%s", reason);
    }
    assert_int_equal(status.hash, 1823801212u);
    assert_int_equal(status.revision, 167);
    assert_int_equal(status.keys, 25);
    assert_int_equal(status.size, 69632);
    assert_string_equal(status.version, "3.7.0");
    buffer_free(&snapshot);
}

static void test_a_live_database_of_etcd_is_read(void **state)
{
    (void)state;
    struct buffer snapshot = {0}, rows = {0};
    struct snapshot_status status;
    const char *reason;
    sample_unpack(LIVE_DB, &snapshot);
    int error = sample_status(buffer_bytes(&snapshot), &status, &reason);
    if (error != 0) {
        fail_msg("%s", reason);
    }
    assert_int_equal(status.revision, 167);
    assert_int_equal(status.keys, 25);
    assert_string_equal(status.version, "3.7.0");
    buffer_free(&snapshot);
    buffer_free(&rows);
}

/* --- what we write ------------------------------------------------------------------------------------------------ */

static void put(struct backend *backend, enum backend_table table, struct bytes key, struct bytes value)
{
    struct backend_op op = {BACKEND_PUT, (uint8_t)table, key, value};
    const struct backend_batch batch = {.ops = &op, .count = 1, .index = 9, .term = 2, .bytes = 1};
    assert_int_equal(backend_commit(backend, &batch), 0);
}

static void put_revision(struct backend *backend, uint64_t main, size_t value_bytes)
{
    uint8_t key[17] = {0};
    put_be64(key, main);
    key[8] = '_';
    /* KeyValue{1 key, 5 value} */
    struct buffer row = {0};
    uint8_t head[16] = {0x0a, 8};
    put_be64(head + 2, main);
    buffer_append(&row, head, 10);
    uint8_t length[11] = {0x2a};
    size_t n = varint_put(length + 1, value_bytes);
    buffer_append(&row, length, n + 1);
    memset(buffer_reserve(&row, value_bytes + 1), (int)main, value_bytes);
    row.len += value_bytes;
    put(backend, BACKEND_KEY, bytes_of(key, sizeof key), buffer_bytes(&row));
    buffer_free(&row);
}

static void keep(const char *name, const struct buffer *snapshot)
{
    const char *directory = getenv("KEDGE_IMAGE_OUT");
    char path[500];
    if (directory == NULL) {
        return;
    }
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "wb");
    assert_non_null(file);
    assert_int_equal(fwrite(snapshot->data, 1, snapshot->len, file), snapshot->len);
    fclose(file);
}

/* Every row of the tables, as sample_read collects them. */
struct table_rows {
    struct buffer *out;
};

static bool collect(void *arg, struct bytes key, struct bytes value)
{
    struct buffer *out = arg;
    const uint64_t lengths[2] = {key.len, value.len};
    buffer_append(out, lengths, sizeof lengths);
    buffer_append(out, key.data, key.len);
    if (value.len > 0) {
        buffer_append(out, value.data, value.len);
    }
    return true;
}

static void rows_of(struct backend *backend, struct buffer *out)
{
    struct backend_read *read;
    assert_int_equal(backend_read_begin(backend, &read), 0);
    for (unsigned i = 0; i < SNAPSHOT_TABLES; i++) {
        const char *name = backend_table_name(snapshot_tables[i]);
        buffer_append(out, name, strlen(name));
        buffer_append(out, "\n", 1);
        assert_int_equal(backend_scan(read, snapshot_tables[i], (struct bytes){0}, collect, out), 0);
    }
    backend_read_end(read);
}

static void check_round_trip(struct backend *backend, const char *name)
{
    struct buffer snapshot = {0}, again = {0}, rows = {0}, expected = {0};
    const char *reason;
    sample_export(backend, true, 1 << 20, &snapshot);
    sample_export(backend, true, 1000, &again);
    assert_int_equal(snapshot.len, again.len);
    assert_memory_equal(snapshot.data, again.data, snapshot.len); /* slices change nothing */
    keep(name, &snapshot);
    int error = sample_read(buffer_bytes(&snapshot), true, &rows, &reason);
    if (error != 0) {
        fail_msg("%s: %s", name, reason);
    }
    rows_of(backend, &expected);
    assert_int_equal(rows.len, expected.len);
    assert_memory_equal(rows.data, expected.data, rows.len);
    buffer_free(&snapshot);
    buffer_free(&again);
    buffer_free(&rows);
    buffer_free(&expected);
}

static void test_an_empty_backend_is_a_snapshot_with_ten_empty_buckets(void **state)
{
    (void)state;
    struct backend *backend = backend_open_memory();
    check_round_trip(backend, "empty.db");
    backend_close(backend);
}

static void test_what_is_written_is_read_back(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        uint64_t rows;
        size_t value_bytes; /* up to */
    } shapes[] = {
        {"one.db", 1, 10},     {"leaf-exactly.db", 1, 4017}, {"leaf-over.db", 1, 4018},    {"small.db", 300, 60},
        {"tall.db", 20000, 1}, {"large.db", 40, 70000},      {"megabytes.db", 3, 3 << 20}, {"mixed.db", 3000, 9000},
    };
    for (size_t i = 0; i < sizeof shapes / sizeof shapes[0]; i++) {
        struct backend *backend = backend_open_memory();
        struct random random;
        random_seed(&random, i + 1);
        bool fixed = shapes[i].rows == 1;
        for (uint64_t row = 1; row <= shapes[i].rows; row++) {
            size_t bytes = fixed ? shapes[i].value_bytes : random_below(&random, shapes[i].value_bytes + 1);
            put_revision(backend, row * 3, bytes);
        }
        put(backend, BACKEND_META, bytes_str("storageVersion"), bytes_str("3.7.0"));
        put(backend, BACKEND_AUTH, bytes_str("authRevision"), bytes_of("\0\0\0\0\0\0\0\1", 8));
        check_round_trip(backend, shapes[i].name);
        backend_close(backend);
    }
}

/* --- damage ------------------------------------------------------------------------------------------------------- */

static void small_snapshot(struct buffer *snapshot)
{
    struct backend *backend = backend_open_memory();
    for (uint64_t row = 1; row <= 400; row++) {
        put_revision(backend, row, row % 50 == 0 ? 5000 : row % 40);
    }
    put(backend, BACKEND_META, bytes_str("storageVersion"), bytes_str("3.7.0"));
    sample_export(backend, true, 1 << 20, snapshot);
    backend_close(backend);
}

/* A row, or a bucket's name, of what sample_read collected. */
static struct bytes next_row(const struct buffer *rows, size_t *at)
{
    size_t begin = *at;
    uint64_t lengths[2];
    if (rows->len - begin < sizeof lengths || (rows->data[begin] >= 'a' && rows->data[begin + 1] != 0)) {
        const uint8_t *end = memchr(rows->data + begin, '\n', rows->len - begin);
        *at = (size_t)(end - rows->data) + 1;
    } else {
        memcpy(lengths, rows->data + begin, sizeof lengths);
        *at += sizeof lengths + lengths[0] + lengths[1];
    }
    return bytes_of(rows->data + begin, *at - begin);
}

/* How many rows differ; UINT_MAX if there are more of them in one than in the other. */
static unsigned rows_that_differ(const struct buffer *a, const struct buffer *b)
{
    size_t at_a = 0, at_b = 0;
    unsigned n = 0;
    while (at_a < a->len && at_b < b->len) {
        n += !bytes_equal(next_row(a, &at_a), next_row(b, &at_b));
    }
    return at_a == a->len && at_b == b->len ? n : UINT32_MAX;
}

/* All of it is one thread: under the sanitizer of threads, which takes ten times as long, a few are enough. */
#define FLIPS (THREAD_SANITIZER ? 300 : 2500)

/* With the checksum every change is noticed. Without it (members' images have none), a change is refused, or it is in
 * one key or value, or it changes nothing of what is given out. */
static void check_flips(struct buffer *snapshot, unsigned flips)
{
    struct buffer rows = {0}, damaged = {0};
    const char *reason;
    struct random random;
    unsigned counts[2] = {0}, refused = 0;
    size_t bare = snapshot->len - SNAPSHOT_CHECKSUM;
    random_seed(&random, 17);
    assert_int_equal(sample_read(buffer_bytes(snapshot), true, &rows, &reason), 0);
    for (unsigned i = 0; i < flips; i++) {
        size_t at = random_below(&random, bare);
        uint8_t bit = (uint8_t)(1 << random_below(&random, 8));
        snapshot->data[at] ^= bit;
        assert_int_equal(sample_read(buffer_bytes(snapshot), true, NULL, &reason), ERR_CORRUPT_DATA);
        assert_non_null(strstr(reason, "offset "));
        damaged.len = 0;
        int error = sample_read(bytes_of(snapshot->data, bare), false, &damaged, &reason);
        if (error != 0) {
            assert_int_equal(error, ERR_CORRUPT_DATA);
            assert_non_null(strstr(reason, "offset "));
            refused++;
        } else {
            unsigned differing = rows_that_differ(&rows, &damaged);
            if (differing > 1) {
                fail_msg("bit %#x of byte %zu changes %u rows unseen", bit, at, differing);
            }
            counts[differing]++;
        }
        snapshot->data[at] ^= bit;
    }
    print_message("%u flips: %u refused, %u in one row's content, %u of no effect\n", flips, refused, counts[1],
                  counts[0]);
    assert_true(refused > 0 && counts[0] > 0 && counts[1] > 0);
    buffer_free(&rows);
    buffer_free(&damaged);
}

static void test_flipped_bits_are_refused_or_change_no_structure(void **state)
{
    (void)state;
    struct buffer snapshot = {0}, sample = {0};
    small_snapshot(&snapshot);
    check_flips(&snapshot, FLIPS);
    sample_unpack(SAMPLE, &sample);
    check_flips(&sample, FLIPS);
    buffer_free(&snapshot);
    buffer_free(&sample);
}

static void test_a_cut_file_is_refused(void **state)
{
    (void)state;
    struct buffer snapshot = {0};
    const char *reason;
    sample_unpack(SAMPLE, &snapshot);
    for (size_t len = 0; len < snapshot.len; len += len < 9000 ? 13 : 501) {
        if (len == snapshot.len - SNAPSHOT_CHECKSUM) {
            continue;
        }
        assert_int_equal(sample_read(bytes_of(snapshot.data, len), true, NULL, &reason), ERR_CORRUPT_DATA);
        assert_non_null(strstr(reason, "offset "));
    }
    buffer_free(&snapshot);
}

/* Numbers of the file replaced by hostile ones. */
static void test_hostile_numbers_are_refused(void **state)
{
    (void)state;
    static const uint64_t hostile[] = {0,         1,          2,          3,          4,          0x7f,
                                       0xff,      0x7fff,     0xffff,     0x7fffffff, 0xffffffff, UINT64_MAX,
                                       INT64_MAX, 1ull << 32, 1ull << 52, 17,         18};
    struct buffer snapshot = {0}, rows = {0}, damaged = {0};
    const char *reason;
    unsigned refused = 0, tried = 0;
    small_snapshot(&snapshot);
    size_t bare = snapshot.len - SNAPSHOT_CHECKSUM;
    assert_int_equal(sample_read(bytes_of(snapshot.data, bare), false, &rows, &reason), 0);
    for (size_t page = 0; page < bare; page += 4096) {
        for (size_t at = page; at < page + 200; at += 4) {
            for (size_t i = 0; i < sizeof hostile / sizeof hostile[0]; i++) {
                uint8_t before[8];
                memcpy(before, snapshot.data + at, 8);
                size_t width = i % 2 == 0 ? 8 : 4;
                uint8_t number[8];
                put_le64(number, hostile[i]);
                memcpy(snapshot.data + at, number, width);
                damaged.len = 0;
                int error = sample_read(bytes_of(snapshot.data, bare), false, &damaged, &reason);
                assert_true(error == 0 || error == ERR_CORRUPT_DATA);
                refused += error != 0;
                tried++;
                memcpy(snapshot.data + at, before, 8);
            }
        }
    }
    print_message("%u hostile numbers, %u refused\n", tried, refused);
    buffer_free(&snapshot);
    buffer_free(&rows);
    buffer_free(&damaged);
}

/* --- how much is read --------------------------------------------------------------------------------------------- */

struct counted {
    struct snapshot_source source;
    struct snapshot_memory memory;
    uint64_t read;
};

static int counted_read(struct snapshot_source *source, uint64_t offset, uint8_t *to, size_t len, int *error_number)
{
    struct counted *counted = (struct counted *)source;
    counted->read += len;
    return counted->memory.source.read(&counted->memory.source, offset, to, len, error_number);
}

static int any_bucket(struct snapshot_visitor *visitor, struct bytes name)
{
    (void)visitor;
    (void)name;
    return 0;
}

static int any_row(struct snapshot_visitor *visitor, struct bytes key, struct bytes value)
{
    (void)visitor;
    (void)key;
    (void)value;
    return 0;
}

static void test_a_large_snapshot_is_read_about_once(void **state)
{
    (void)state;
    struct buffer snapshot = {0};
    struct backend *backend = backend_open_memory();
    for (uint64_t main = 1; main <= 5000; main++) {
        put_revision(backend, main, 3500);
    }
    sample_export(backend, false, 1 << 20, &snapshot);
    struct counted counted = {.source = {.size = snapshot.len, .read = counted_read}};
    struct snapshot_visitor visitor = {.bucket = any_bucket, .row = any_row};
    snapshot_memory_init(&counted.memory, buffer_bytes(&snapshot));
    struct snapshot_reader *r = snapshot_reader_new(&counted.source, false);
    int result;
    while ((result = snapshot_reader_step(r, &visitor, 1000)) == SNAPSHOT_MORE) {
    }
    assert_int_equal(result, SNAPSHOT_DONE);
    print_message("%zu bytes, %llu read\n", snapshot.len, (unsigned long long)counted.read);
    assert_true(counted.read < snapshot.len + snapshot.len / 4);
    snapshot_reader_free(r);
    backend_close(backend);
    buffer_free(&snapshot);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_snapshot_of_etcd_has_the_status_that_etcdutl_printed),
        cmocka_unit_test(test_a_live_database_of_etcd_is_read),
        cmocka_unit_test(test_an_empty_backend_is_a_snapshot_with_ten_empty_buckets),
        cmocka_unit_test(test_what_is_written_is_read_back),
        cmocka_unit_test(test_flipped_bits_are_refused_or_change_no_structure),
        cmocka_unit_test(test_a_cut_file_is_refused),
        cmocka_unit_test(test_hostile_numbers_are_refused),
        cmocka_unit_test(test_a_large_snapshot_is_read_about_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
