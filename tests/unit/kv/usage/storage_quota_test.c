/* The storage quota on a real LMDB file: padding does not count, whatever happens to the file. */
#include "kv/usage/storage_quota.h"
#include "snapshot/export.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { KEY_BYTES = 17, HEADER_BYTES = 16, QUOTA = 8 << 20, MOST_PADDED = 2050, OTHER_TABLES_BYTES = 128 << 10 };

enum { THREE_DO_NOT_FIT = 1400 }; /* into a page */

static char directory[64], path[80];
static struct backend *backend;

static void reopen(struct backend_lmdb_config config)
{
    backend_close(backend);
    config.path = path;
    config.unsafe_no_sync = true;
    assert_int_equal(backend_open_lmdb(&config, &backend, NULL), 0);
}

static int setup(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/kedge-quota-XXXXXX");
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/db", directory);
    reopen((struct backend_lmdb_config){0});
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    backend_close(backend);
    backend = NULL;
    unlink(path);
    snprintf(path, sizeof path, "%s/db-lock", directory);
    unlink(path);
    return rmdir(directory);
}

/* Puts or deletes the records with these numbers in one commit. */
static int change(enum backend_kind kind, size_t first, size_t count, size_t value_bytes)
{
    struct backend_op *ops = calloc(count, sizeof *ops);
    uint8_t *keys = calloc(count, KEY_BYTES), *value = calloc(1, value_bytes + 1);
    for (size_t i = 0; i < count; i++) {
        put_be64(keys + i * KEY_BYTES, first + i);
        ops[i] = (struct backend_op){(uint8_t)kind, BACKEND_KEY, bytes_of(keys + i * KEY_BYTES, KEY_BYTES),
                                     bytes_of(value, value_bytes)};
    }
    int error = backend_commit(backend, &(struct backend_batch){.ops = ops, .count = count});
    free(ops);
    free(keys);
    free(value);
    return error;
}

/* Fills 90 % of the quota, and returns the number of records. */
static size_t fill(size_t value_bytes)
{
    const size_t count = (size_t)QUOTA / 10 * 9 / (HEADER_BYTES + KEY_BYTES + value_bytes);
    assert_int_equal(change(BACKEND_PUT, 0, count, value_bytes), 0);
    return count;
}

static struct storage_usage usage(void)
{
    return storage_quota_usage(backend_stats(backend), QUOTA);
}

static bool admits(uint64_t cost)
{
    return storage_quota_admits(backend_stats(backend), QUOTA, cost);
}

static uint64_t snapshot_bytes(void)
{
    struct backend_read *view;
    assert_int_equal(backend_view_open(backend, &view), 0);
    struct snapshot_export *export = snapshot_export_new(view, false);
    assert_int_equal(snapshot_export_plan(export, SIZE_MAX), SNAPSHOT_DONE);
    const uint64_t bytes = snapshot_export_bytes(export);
    snapshot_export_free(export);
    backend_view_close(view);
    return bytes;
}

static void only_records_count_and_their_snapshot_is_little_larger(void **state)
{
    (void)state;
    static const size_t sizes[] = {16, 300, 1000, 1400, MOST_PADDED, 4100, 5000, 10000, 66000, 300000};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        const size_t count = fill(sizes[i]), records = count * (HEADER_BYTES + KEY_BYTES + sizes[i]);
        assert_in_range(usage().size_in_use_bytes, records / 100 * 98, records + OTHER_TABLES_BYTES);
        assert_in_range(snapshot_bytes(), records, usage().size_in_use_bytes / 100 * 105);
        assert_false(admits(QUOTA / 5));
        assert_int_equal(change(BACKEND_DELETE, 0, count, 0), 0);
    }
}

static void commits_keep_the_count_that_a_restart_finds(void **state)
{
    (void)state;
    reopen((struct backend_lmdb_config){.map_bytes = 4 * QUOTA});
    const size_t count = fill(5000);
    assert_int_equal(change(BACKEND_DELETE, count - 100, 200, 0), 0); /* half of them do not exist */
    assert_int_equal(change(BACKEND_DELETE, 100, 100, 0), 0);
    assert_int_equal(change(BACKEND_PUT, 150, 100, 700), 0); /* half of them replace a record */
    assert_int_not_equal(change(BACKEND_PUT, count, 4, QUOTA), 0);
    assert_int_equal(change(BACKEND_PUT, count, 1, 1), 0);
    const uint64_t before = backend_stats(backend).data_bytes;
    reopen((struct backend_lmdb_config){0});
    assert_int_equal(backend_stats(backend).data_bytes, before);
}

static void an_unverified_file_admits_writes(void **state)
{
    (void)state;
    fill(MOST_PADDED);
    const uint64_t before = usage().size_bytes;
    reopen((struct backend_lmdb_config){.check_later_above = 1});
    assert_true(backend_stats(backend).data_estimated);
    assert_true(admits(QUOTA / 20));
    assert_int_equal(backend_lmdb_check(backend, NULL, NULL, NULL), 0);
    assert_false(backend_stats(backend).data_estimated);
    assert_int_equal(usage().size_bytes, before);
}

static void no_estimate_refuses_a_write(void **state)
{
    (void)state;
    const size_t count = fill(THREE_DO_NOT_FIT);
    assert_int_equal(change(BACKEND_PUT, count, count, THREE_DO_NOT_FIT), 0);
    for (size_t i = 0; i < 2 * count; i += 2) { /* one record stays in each page */
        assert_int_equal(change(BACKEND_DELETE, i, 1, 0), 0);
    }
    reopen((struct backend_lmdb_config){.check_later_above = 1});
    assert_true(backend_stats(backend).data_estimated && usage().size_in_use_bytes > QUOTA);
    assert_true(admits(1));
}

static void freed_padding_does_not_stop_writes(void **state)
{
    (void)state;
    const size_t count = fill(MOST_PADDED);
    assert_int_equal(change(BACKEND_DELETE, 0, count / 2, 0), 0);
    assert_in_range(usage().size_bytes, QUOTA / 100 * 89, QUOTA / 100 * 93);
    assert_true(admits(QUOTA / 20));
    assert_int_equal(change(BACKEND_DELETE, 0, count, 0), 0);
    assert_true(admits(QUOTA / 20));
}

static void free_pages_cannot_grow_without_limit(void **state)
{
    (void)state;
    struct backend_stats stats = {.size_bytes = QUOTA / 2 * 3, .size_in_use_bytes = QUOTA / 2, .data_bytes = QUOTA / 2};
    assert_true(storage_quota_admits(stats, QUOTA, 1));
    stats.size_bytes += QUOTA / 4;
    assert_false(storage_quota_admits(stats, QUOTA, 1));
    assert_true(storage_quota_admits(stats, -1, 1));
}

static void padding_counts_against_a_small_map(void **state)
{
    (void)state;
    reopen((struct backend_lmdb_config){.map_bytes = 2 * QUOTA});
    fill(MOST_PADDED);
    assert_false(admits(1));
    assert_in_range(usage().size_bytes, QUOTA, 2 * QUOTA);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_records_count_and_their_snapshot_is_little_larger, setup, teardown),
        cmocka_unit_test_setup_teardown(commits_keep_the_count_that_a_restart_finds, setup, teardown),
        cmocka_unit_test_setup_teardown(an_unverified_file_admits_writes, setup, teardown),
        cmocka_unit_test_setup_teardown(no_estimate_refuses_a_write, setup, teardown),
        cmocka_unit_test_setup_teardown(freed_padding_does_not_stop_writes, setup, teardown),
        cmocka_unit_test(free_pages_cannot_grow_without_limit),
        cmocka_unit_test_setup_teardown(padding_counts_against_a_small_map, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
