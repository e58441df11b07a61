/* A store that is open before all of it was checked: what is read of it is right or refused, whatever is damaged. */
#include "base/error.h"
#include "base/log.h"
#include "base/random.h"
#include "kv/backend/backend.h"
#include "tests/support/lmdb_sample.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[64], path[80];
static struct buffer sound; /* the file */

struct rows {
    struct buffer keys, values;
    size_t ends[4096][2]; /* in both */
    size_t count;
};
static struct rows all;

static int open_later(struct backend **b, char **reason)
{
    const struct backend_lmdb_config config = {.path = path, .map_bytes = 16 << 20, .check_later_above = 1};
    return backend_open_lmdb(&config, b, reason);
}

static void write_file(const struct buffer *content)
{
    FILE *f = fopen(path, "wb");
    assert_non_null(f);
    assert_int_equal(fwrite(content->data, 1, content->len, f), content->len);
    assert_int_equal(fclose(f), 0);
}

static void read_file(struct buffer *content)
{
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    for (size_t n = 1; n > 0; content->len += n) {
        n = fread(buffer_reserve(content, 1 << 16), 1, 1 << 16, f);
    }
    fclose(f);
}

static bool visit(void *arg, struct bytes key, struct bytes value)
{
    struct rows *rows = arg;
    buffer_append(&rows->keys, key.data, key.len);
    buffer_append(&rows->values, value.data, value.len);
    rows->ends[rows->count][0] = rows->keys.len;
    rows->ends[rows->count++][1] = rows->values.len;
    return rows->count < 4096;
}

static struct bytes part(const struct buffer *b, size_t i, int which)
{
    size_t from = i == 0 ? 0 : all.ends[i - 1][which];
    return bytes_of(b->data + from, all.ends[i][which] - from);
}

static int read_all(struct backend *b, struct bytes from, struct rows *rows)
{
    struct backend_read *r;
    assert_int_equal(backend_read_begin(b, &r), 0);
    int error = backend_scan(r, BACKEND_KEY, from, visit, rows);
    backend_read_end(r);
    return error;
}

static void free_rows(struct rows *rows)
{
    buffer_free(&rows->keys);
    buffer_free(&rows->values);
    free(rows);
}

static int setup(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/kedge-later-XXXXXX");
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/db", directory);
    lmdb_sample_create(path);
    read_file(&sound);
    const struct backend_lmdb_config config = {.path = path, .map_bytes = 16 << 20};
    struct backend *b;
    assert_int_equal(backend_open_lmdb(&config, &b, NULL), 0);
    assert_int_equal(read_all(b, (struct bytes){0}, &all), 0);
    assert_true(all.count > 100 && all.count < 4096);
    backend_close(b);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    char command[128];
    snprintf(command, sizeof command, "rm -rf '%s'", directory);
    buffer_free(&all.keys);
    buffer_free(&all.values);
    buffer_free(&sound);
    return system(command);
}

static void test_rows_are_read_before_they_were_checked(void **state)
{
    (void)state;
    struct backend *b;
    struct backend_read *r;
    struct bytes value;
    write_file(&sound);
    assert_int_equal(open_later(&b, NULL), 0);
    assert_false(backend_lmdb_is_checked(b));
    assert_int_equal(backend_read_begin(b, &r), 0);
    assert_int_equal(backend_count(r, BACKEND_KEY), all.count);
    for (size_t i = 0; i < all.count; i++) {
        uint8_t other[600];
        struct bytes key = part(&all.keys, i, 0);
        assert_int_equal(backend_get(r, BACKEND_KEY, key, &value), 0);
        assert_true(bytes_equal(value, part(&all.values, i, 1)));
        assert_true(backend_get_known(r, BACKEND_KEY, key, &value) == 0);
        memcpy(other, key.data, key.len);
        other[key.len] = 0;
        assert_int_equal(backend_get(r, BACKEND_KEY, bytes_of(other, key.len + 1), &value), ERR_ABSENT);
        if (i % 37 == 0) {
            struct rows *rest = mem_zalloc(sizeof *rest);
            assert_int_equal(read_all(b, bytes_of(other, key.len + (i % 2)), rest), 0);
            assert_int_equal(rest->count, all.count - i - (i % 2));
            free_rows(rest);
        }
    }
    backend_read_end(r);
    assert_int_equal(backend_lmdb_check(b, NULL, NULL, NULL), 0);
    assert_true(backend_lmdb_is_checked(b));
    backend_close(b);
}

/* With no row in table `key` nothing is left for later: a page that is nobody's is found at once. */
static void test_a_backend_without_rows_is_checked_whole(void **state)
{
    (void)state;
    enum { PAGE = 4096, LAST_PAGE = 136, TXN = 144 };
    struct buffer file = {0};
    struct backend *b;
    char *reason = NULL;
    assert_int_equal(unlink(path), 0);
    assert_int_equal(open_later(&b, NULL), 0);
    backend_close(b);
    assert_int_equal(open_later(&b, NULL), 0);
    assert_true(backend_lmdb_is_checked(b));
    backend_close(b);
    read_file(&file);
    uint8_t *meta = file.data + (file.data[PAGE + TXN] > file.data[TXN] ? PAGE : 0);
    size_t len = (size_t)(++meta[LAST_PAGE] + 1) * PAGE;
    memset(buffer_reserve(&file, PAGE), 0, PAGE);
    file.len = file.len < len ? len : file.len;
    write_file(&file);
    assert_int_equal(open_later(&b, &reason), ERR_CORRUPT_DATA);
    assert_non_null(strstr(reason, "neither in use nor free"));
    free(reason);
    buffer_free(&file);
}

static int put_one(struct backend *b)
{
    struct backend_op op = {BACKEND_PUT, BACKEND_KEY, bytes_str("zz"), bytes_str("v")};
    const struct backend_batch batch = {.ops = &op, .count = 1};
    return backend_commit(b, &batch);
}

static void test_nothing_is_written_before_all_was_checked(void **state)
{
    (void)state;
    struct backend *b;
    write_file(&sound);
    assert_int_equal(open_later(&b, NULL), 0);
    assert_int_equal(put_one(b), 0);
    assert_true(backend_lmdb_is_checked(b));
    backend_close(b);
}

static void test_a_check_can_be_given_up(void **state)
{
    (void)state;
    struct backend *b;
    const atomic_bool give_up = true;
    write_file(&sound);
    assert_int_equal(open_later(&b, NULL), 0);
    assert_int_equal(backend_lmdb_check(b, NULL, &give_up, NULL), ERR_STOPPED);
    assert_false(backend_lmdb_is_checked(b));
    assert_int_equal(backend_lmdb_check(b, NULL, NULL, NULL), 0);
    backend_close(b);
}

/* Each row by its key, then all in order. Whatever is told is right. */
static bool reads_are_right_or_refused(struct backend *b)
{
    struct backend_read *r;
    struct bytes value;
    bool refused = false;
    assert_int_equal(backend_read_begin(b, &r), 0);
    for (size_t i = 0; i < all.count; i++) {
        int error = backend_get_known(r, BACKEND_KEY, part(&all.keys, i, 0), &value);
        assert_true(error == ERR_CORRUPT_DATA || (error == 0 && bytes_equal(value, part(&all.values, i, 1))));
        refused |= error != 0;
    }
    backend_read_end(r);
    struct rows *rows = mem_zalloc(sizeof *rows);
    int error = read_all(b, (struct bytes){0}, rows);
    assert_true(bytes_has_prefix(buffer_bytes(&all.keys), buffer_bytes(&rows->keys)));
    assert_true(bytes_has_prefix(buffer_bytes(&all.values), buffer_bytes(&rows->values)));
    assert_true(error == ERR_CORRUPT_DATA || rows->count == all.count);
    free_rows(rows);
    return refused || error != 0;
}

/* The whole check meets a wrong key of a branch page in the leaf before it. The check of the branches names the page itself. */
static bool blames_branch_key(const char *first, const char *then, size_t page)
{
    const char *offset = strstr(then, "offset ");
    return strstr(first, "key is out of order") != NULL && strstr(then, "key is out of order") != NULL &&
           offset != NULL && strtoull(offset + strlen("offset "), NULL, 10) / 4096 == page;
}

/* One bit anywhere, or a head of a page, or a page in another one's place. What the whole check finds, and nothing else,
 * is found in the end, with the same words. */
static void test_damage_is_met_by_who_reads_it_or_found_behind(void **state)
{
    (void)state;
    struct random random;
    struct buffer file = {0};
    unsigned opened = 0, met = 0, found = 0;
    random_seed(&random, 5);
    for (unsigned i = 0; i < 1500; i++) {
        size_t pages = sound.len / 4096, page = 2 + random_below(&random, pages - 2);
        file.len = 0;
        buffer_append(&file, sound.data, sound.len);
        if (i % 10 == 0) {
            memcpy(file.data + page * 4096, sound.data + (2 + random_below(&random, pages - 2)) * 4096, 4096);
        } else {
            size_t at = random_below(&random, i % 3 == 0 ? 64 : 4096);
            file.data[page * 4096 + at] ^= (uint8_t)(1 << random_below(&random, 8));
        }
        write_file(&file);
        struct backend *b;
        char *first = NULL, *then = NULL;
        const struct backend_lmdb_config config = {.path = path, .map_bytes = 16 << 20};
        int whole = backend_open_lmdb(&config, &b, &first);
        if (whole == 0) {
            backend_close(b);
        }
        int error = open_later(&b, &then);
        if (error == 0) {
            opened++;
            bool refused = reads_are_right_or_refused(b);
            met += refused;
            assert_true(!refused || whole != 0);
            error = backend_lmdb_check(b, NULL, NULL, &then);
            found += error != 0;
            backend_close(b);
        }
        assert_int_equal(error, whole);
        assert_true(error == 0 || strcmp(first, then) == 0 || blames_branch_key(first, then, page));
        free(first);
        free(then);
    }
    print_message("%u of 1500 were opened, %u met by a reader, %u found behind\n", opened, met, found);
    assert_true(opened > 500 && met > 100 && found >= met);
    buffer_free(&file);
}

int main(void)
{
    log_configure(LOG_FATAL, LOG_JSON);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rows_are_read_before_they_were_checked),
        cmocka_unit_test(test_a_backend_without_rows_is_checked_whole),
        cmocka_unit_test(test_nothing_is_written_before_all_was_checked),
        cmocka_unit_test(test_a_check_can_be_given_up),
        cmocka_unit_test(test_damage_is_met_by_who_reads_it_or_found_behind),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
