/* Repacking works for values of any size: it bounds the padding, keeps every record, and soon has nothing left to do. */
#include "base/error.h"
#include "base/random.h"
#include "kv/backend/backend.h"
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { KEY_BYTES = 17, DATA_BYTES = 2 << 20, OTHER_TABLES_BYTES = 32 << 10, LARGEST_VALUE = 20000 };

struct table {
    struct backend *backend;
    struct random random;
    bool backward; /* a commit repacks only for sorted deletes, so the slices then do all the work */
    size_t count, kept;
    uint8_t (*keys)[KEY_BYTES];
    struct backend_op *puts, *deletes;
};

static uint8_t pattern[LARGEST_VALUE + 256];

static uint64_t written_bytes(void)
{
    char line[100];
    FILE *io = fopen("/proc/self/io", "r");
    assert_non_null(io);
    while (fgets(line, sizeof line, io) != NULL && strncmp(line, "wchar:", 6) != 0) {
    }
    fclose(io);
    return strtoull(line + 6, NULL, 10);
}

/* Writes values of `least` to `most` bytes, and deletes all but one in `one_in`: evenly, or at random. Returns the
 * bytes that the deletes wrote. */
static uint64_t age(struct table *t, size_t least, size_t most, size_t one_in, bool evenly)
{
    t->count = 2 * DATA_BYTES / (least + most);
    t->keys = calloc(t->count, KEY_BYTES);
    t->puts = calloc(t->count, sizeof *t->puts);
    t->deletes = calloc(t->count, sizeof *t->deletes);
    for (size_t i = 0; i < t->count; i++) {
        put_be64(t->keys[i], i + 1);
        t->puts[i] =
            (struct backend_op){BACKEND_PUT, BACKEND_KEY, bytes_of(t->keys[i], KEY_BYTES),
                                bytes_of(pattern + i % 256, least + random_below(&t->random, most - least + 1))};
    }
    assert_int_equal(backend_commit(t->backend, &(struct backend_batch){.ops = t->puts, .count = t->count}), 0);
    size_t deleted = 0;
    for (size_t i = 0; i < t->count; i++) {
        if ((evenly ? i % one_in : random_below(&t->random, one_in)) == 0) {
            t->puts[t->kept++] = t->puts[i];
        } else {
            t->deletes[deleted++] = (struct backend_op){BACKEND_DELETE, BACKEND_KEY, t->puts[i].key, {0}};
        }
    }
    for (size_t i = 0; i < deleted / 2 && t->backward; i++) {
        const struct backend_op op = t->deletes[i];
        t->deletes[i] = t->deletes[deleted - 1 - i];
        t->deletes[deleted - 1 - i] = op;
    }
    const uint64_t before = written_bytes();
    assert_int_equal(backend_commit(t->backend, &(struct backend_batch){.ops = t->deletes, .count = deleted}), 0);
    return written_bytes() - before;
}

/* Returns the bytes written. */
static uint64_t repack(struct table *t)
{
    const uint64_t before = written_bytes();
    struct buffer cursor = {0};
    do {
        assert_int_equal(backend_repack(t->backend, 256 << 10, &cursor), 0);
    } while (cursor.len > 0);
    buffer_free(&cursor);
    return written_bytes() - before;
}

static void expect_records(const struct table *t)
{
    struct backend_read *read;
    assert_int_equal(backend_read_begin(t->backend, &read), 0);
    for (size_t i = 0; i < t->kept; i++) {
        struct bytes value;
        assert_int_equal(backend_get(read, BACKEND_KEY, t->puts[i].key, &value), 0);
        assert_true(bytes_equal(value, t->puts[i].value));
    }
    for (size_t i = 0; i < t->count - t->kept; i++) {
        assert_int_equal(backend_get(read, BACKEND_KEY, t->deletes[i].key, &(struct bytes){0}), ERR_ABSENT);
    }
    backend_read_end(read);
}

static struct backend *open_backend(void)
{
    char path[] = "/tmp/kedge-repack-XXXXXX", lock[sizeof path + 5];
    struct backend *backend;
    close(mkstemp(path));
    snprintf(lock, sizeof lock, "%s-lock", path);
    unlink(path);
    assert_int_equal(
        backend_open_lmdb(&(struct backend_lmdb_config){.path = path, .unsafe_no_sync = true}, &backend, NULL), 0);
    unlink(path);
    unlink(lock);
    return backend;
}

static void table_free(struct table *t)
{
    backend_close(t->backend);
    free(t->keys);
    free(t->puts);
    free(t->deletes);
}

static void check_sizes(size_t least, size_t most, size_t one_in, bool evenly, bool backward)
{
    struct table t = {.backend = open_backend(), .backward = backward};
    random_seed(&t.random, least + most);
    const uint64_t deleting = age(&t, least, most, one_in, evenly), written = deleting + repack(&t);
    const struct backend_stats stats = backend_stats(t.backend);
    repack(&t);
    repack(&t);
    const uint64_t again = repack(&t);
    /* In a mix, a leaf that refers to overflow pages may stay sparse. The slices alone leave a little more too. */
    const uint64_t padded = 2 * stats.data_bytes + (least == most && !backward ? 0 : stats.data_bytes / 4);
    if (stats.size_in_use_bytes > padded + OTHER_TABLES_BYTES || again > stats.data_bytes / 16) {
        fail_msg("one in %zu values of %zu to %zu bytes: %" PRIu64 " bytes take %" PRIu64
                 ", and a fourth pass wrote %" PRIu64,
                 one_in, least, most, stats.data_bytes, stats.size_in_use_bytes, again);
    }
    if (!backward && least == most && evenly) { /* each leaf is written once */
        assert_in_range(written, 0, stats.size_in_use_bytes / 10 * 11 + OTHER_TABLES_BYTES);
    }
    expect_records(&t);
    table_free(&t);
}

static void test_any_sizes_of_values(void **state)
{
    (void)state;
    static const size_t sizes[][2] = {{100, 100},   {500, 500},   {700, 700},     {800, 800},   {1000, 1000},
                                      {1300, 1300}, {1340, 1340}, {1400, 1400},   {1700, 1700}, {2000, 2000},
                                      {2050, 2050}, {4100, 4100}, {20000, 20000}, {100, 2000},  {1200, 1500},
                                      {1350, 2000}, {1400, 2600}, {100, 20000}};
    for (size_t i = 0; i < sizeof pattern; i++) {
        pattern[i] = (uint8_t)(i * 7);
    }
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        for (int backward = 0; backward < 2; backward++) {
            check_sizes(sizes[i][0], sizes[i][1], 2, true, backward);
            check_sizes(sizes[i][0], sizes[i][1], 2, false, backward);
            check_sizes(sizes[i][0], sizes[i][1], 3, false, backward);
        }
    }
}

static void test_a_record_that_the_same_batch_replaces_keeps_its_new_value(void **state)
{
    (void)state;
    struct table t = {.backend = open_backend()};
    random_seed(&t.random, 1);
    age(&t, 1340, 1340, 1, true);
    for (size_t i = 0; i < t.count; i++) {
        t.puts[i].value = bytes_of(pattern + 1, 1341);
        t.deletes[i] = i % 2 == 0 ? t.puts[i] : (struct backend_op){BACKEND_DELETE, BACKEND_KEY, t.puts[i].key, {0}};
    }
    assert_int_equal(backend_commit(t.backend, &(struct backend_batch){.ops = t.deletes, .count = t.count}), 0);
    t.kept = t.count / 2;
    t.count = 2 * t.kept;
    for (size_t i = 0; i < t.kept; i++) {
        t.puts[i] = t.deletes[2 * i];
        t.deletes[i] = t.deletes[2 * i + 1];
    }
    expect_records(&t);
    table_free(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_sizes_of_values),
        cmocka_unit_test(test_a_record_that_the_same_batch_replaces_keeps_its_new_value)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
