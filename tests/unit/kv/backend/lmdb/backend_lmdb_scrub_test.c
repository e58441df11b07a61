/* A scrub in slices finds what the check of the whole file finds, and nothing else while the file changes. */
#include "kv/backend/lmdb/backend_lmdb_scrub.h"

#include "base/error.h"
#include "base/random.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "tests/support/lmdb_fixture.h"
#include "tests/support/lmdb_sample.h"
#include "tests/support/test_file.h"
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define MAP_BYTES (256 << 20)

static int slice(struct backend *b, struct backend_scrub *scrub)
{
    struct backend_read *read;
    assert_int_equal(backend_read_begin(b, &read), 0);
    int error = backend_lmdb_scrub(read, scrub);
    backend_read_end(read);
    return error;
}

static int scrub_all(struct backend *b, struct backend_scrub *scrub)
{
    int error = 0;
    *scrub = (struct backend_scrub){.slice_bytes = 256 << 10, .last_revision = INT64_MAX};
    while (error == 0 && !scrub->done) {
        error = slice(b, scrub);
    }
    return error;
}

/* --- slices of an image in memory --------------------------------------------------------------------------------- */

static int load_all(struct lmdb_check_slice *s, uint64_t offset, uint64_t len)
{
    (void)s, (void)offset, (void)len;
    return 0;
}

/* Each slice has one record, so the check stops and resumes at every place where it can. */
static int check_in_slices(struct bytes contents, const struct lmdb_check *sound, uint64_t *rows)
{
    struct lmdb_check_slice s = {.meta = sound->txn & 1, .load = load_all, .full = true};
    int error = 0;
    for (*rows = 0; error == 0 && s.cursor.tree <= BACKEND_TABLES;) {
        struct lmdb_check check;
        error = lmdb_check_slice(contents, sound->page_bytes, lmdb_tables(), &s, &check);
        *rows += check.rows;
    }
    return error;
}

static void test_slices_find_corrupt_records_nodes_and_keys(void **state)
{
    struct lmdb_fixture *f = *state;
    struct lmdb_check sound, whole;
    struct random random;
    uint64_t rows;
    unsigned found = 0;
    lmdb_sample_create(f->path);
    struct buffer contents = test_file_read(f->path);
    assert_int_equal(lmdb_check_contents(buffer_bytes(&contents), lmdb_tables(), &sound), 0);
    assert_int_equal(check_in_slices(buffer_bytes(&contents), &sound, &rows), 0);
    assert_int_equal(rows, sound.rows);
    random_seed(&random, 1);
    for (unsigned i = 0; i < 300; i++) {
        /* Two of three flips go to the two ends of a page, where its structure is. */
        size_t page = 2 + random_below(&random, contents.len / sound.page_bytes - 2), near = random_below(&random, 100);
        size_t at = page * sound.page_bytes + (i % 3 == 0   ? near
                                               : i % 3 == 1 ? sound.page_bytes - 1 - near
                                                            : random_below(&random, sound.page_bytes));
        uint8_t bit = (uint8_t)(1u << random_below(&random, 8));
        contents.data[at] ^= bit;
        int expected = lmdb_check_contents(buffer_bytes(&contents), lmdb_tables(), &whole);
        int error = check_in_slices(buffer_bytes(&contents), &sound, &rows);
        bool needs_whole_file = whole.class == LMDB_CHECK_COUNT || whole.class == LMDB_CHECK_FREE ||
                                whole.class == LMDB_CHECK_META || strstr(whole.reason, "in use") != NULL;
        if (error != expected && !(needs_whole_file && error == 0)) {
            fail_msg("offset %zu: slices give %d, the whole file %d (%s)", at, error, expected, whole.reason);
        }
        found += error != 0;
        contents.data[at] ^= bit;
    }
    assert_in_range(found, 50, 300);
    buffer_free(&contents);
}

/* --- a file in use ------------------------------------------------------------------------------------------------ */

static void test_a_scrub_reads_all_and_names_the_place_of_corruption(void **state)
{
    struct lmdb_fixture *f = *state;
    struct backend *b = lmdb_fixture_open(f, MAP_BYTES);
    struct backend_scrub scrub;
    assert_int_equal(lmdb_fixture_put(b, 1, 3000, 300), 0);
    assert_int_equal(lmdb_fixture_put(b, 3001, 2, 700000), 0);
    assert_int_equal(scrub_all(b, &scrub), 0);
    uint64_t in_use = backend_stats(b).size_in_use_bytes;
    assert_in_range(scrub.checked_bytes, in_use * 85 / 100, in_use * 115 / 100);

    struct buffer contents = test_file_read(f->path);
    uint8_t last_value[1000];
    memset(last_value, 3002 & 0xff, sizeof last_value);
    const uint8_t *at = memmem(contents.data, contents.len, last_value, sizeof last_value);
    int fd = open(f->path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, "x", 1, at - contents.data + 600000), 1);
    assert_int_equal(scrub_all(b, &scrub), ERR_CORRUPT_DATA);
    char *expected = mem_printf("%s: offset %td: record checksum mismatch", f->path, at - contents.data);
    assert_string_equal(scrub.reason, expected);
    assert_null(backend_fault(b));
    free(expected);
    close(fd);
    buffer_free(&contents);
    backend_close(b);
}

static void test_a_corrupt_transaction_id_is_found_without_a_commit(void **state)
{
    enum { TXN_AT = 144 };
    struct lmdb_fixture *f = *state;
    struct backend *b = lmdb_fixture_open(f, MAP_BYTES);
    struct backend_scrub scrub;
    int fd = open(f->path, O_RDWR | O_CLOEXEC);
    assert_int_equal(lmdb_fixture_put(b, 1, 10, 300), 0);
    for (off_t page = 0; page < 2; page++) {
        const off_t at = page * ((struct lmdb *)b)->page_bytes + TXN_AT;
        uint64_t id;
        assert_int_equal(pread(fd, &id, sizeof id, at), sizeof id);
        const uint64_t wrong[] = {id ^ 1, id + 4, id ^ ((uint64_t)1 << 63)};
        char *place = mem_printf("%s: offset %jd: ", f->path, (intmax_t)at);
        for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
            assert_int_equal(pwrite(fd, &wrong[i], sizeof id, at), sizeof id);
            assert_int_equal(scrub_all(b, &scrub), ERR_CORRUPT_DATA);
            assert_non_null(strstr(scrub.reason, place));
        }
        assert_int_equal(pwrite(fd, &id, sizeof id, at), sizeof id);
        assert_int_equal(scrub_all(b, &scrub), 0);
        free(place);
    }
    close(fd);
    backend_close(b);
}

struct writer {
    struct backend *backend;
    atomic_uint commits;
    atomic_bool stop;
};

/* Overwrites records, so that pages are freed and used again at once. */
static void *write_on(void *arg)
{
    struct writer *w = arg;
    for (unsigned i = 0; !atomic_load(&w->stop); i++) {
        if (lmdb_fixture_put(w->backend, 1 + i * 37 % 1000, 10, i % 5 == 0 ? 5000 : 300) != 0) {
            abort();
        }
        atomic_fetch_add(&w->commits, 1);
        usleep(500);
    }
    return NULL;
}

static void test_commits_cause_no_false_alarm(void **state)
{
    struct lmdb_fixture *f = *state;
    struct writer w = {0};
    pthread_t thread;
    const struct backend_lmdb_config config = {.path = f->path, .unsafe_no_sync = true};
    assert_int_equal(backend_open_lmdb(&config, &w.backend, NULL), 0);
    assert_int_equal(lmdb_fixture_put(w.backend, 1, 1000, 300), 0);
    assert_int_equal(pthread_create(&thread, NULL, write_on, &w), 0);
    struct backend_scrub scrub;
    int error = 0;
    for (unsigned passes = 0; (error == 0 || error == ERR_AGAIN) && (passes < 3 || atomic_load(&w.commits) < 300);) {
        error = scrub_all(w.backend, &scrub);
        passes += error == 0;
    }
    atomic_store(&w.stop, true);
    pthread_join(thread, NULL);
    if (error != 0 && error != ERR_AGAIN) {
        fail_msg("%s", scrub.reason);
    }
    backend_close(w.backend);
}

static void test_a_scrub_goes_on_in_a_file_that_replaces_the_first(void **state)
{
    struct lmdb_fixture *f = *state;
    struct backend *old = lmdb_fixture_open(f, MAP_BYTES);
    struct backend_scrub scrub = {.slice_bytes = 64 << 10, .last_revision = 3000};
    assert_int_equal(lmdb_fixture_put(old, 1, 12000, 300), 0);
    while (scrub.checked_bytes < 200000) {
        assert_int_equal(slice(old, &scrub), 0);
    }
    assert_int_equal(backend_lmdb_copy(old, f->copy, NULL), 0);
    struct backend *new = lmdb_fixture_open_at(f->copy, MAP_BYTES);
    assert_int_equal(backend_lmdb_rename(new, f->path), 0);
    assert_int_equal(slice(old, &scrub), ERR_AGAIN);
    while (!scrub.done) {
        assert_int_equal(slice(new, &scrub), 0);
    }
    /* It neither started again nor went far past last_revision. */
    assert_in_range(scrub.checked_bytes, 3000 * 300, backend_stats(new).size_in_use_bytes * 6 / 10);
    backend_close(old);
    backend_close(new);
}

#define ON_DISK(test) cmocka_unit_test_setup_teardown(test, lmdb_fixture_setup, lmdb_fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON_DISK(test_slices_find_corrupt_records_nodes_and_keys),
        ON_DISK(test_a_scrub_reads_all_and_names_the_place_of_corruption),
        ON_DISK(test_a_corrupt_transaction_id_is_found_without_a_commit),
        ON_DISK(test_commits_cause_no_false_alarm),
        ON_DISK(test_a_scrub_goes_on_in_a_file_that_replaces_the_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
