/* The file that a member leaves for its next start. That starts use it, and when they don't, is for
 * tests/e2e/storage/saved_index_test.py and tests/unit/kv/recovery/load_test.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/log.h"
#include "server/storage/index_cache_file.h"
#include "tests/support/kv_fixture.h"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { KEYS = 800, KEY_BYTES = 1000 }; /* an image of four pieces */

struct bed {
    struct kv_fixture kv;
    char directory[64], file[96], new_file[112], backend[96];
};

static void put(struct bed *bed, int number)
{
    char key[KEY_BYTES + 1];
    snprintf(key, sizeof key, "%04d-%0*d", number, KEY_BYTES - 5, 0);
    kv_fixture_put(&bed->kv, key, "v", 0);
}

static int set_up(void **state)
{
    struct bed *bed = calloc(1, sizeof *bed);
    snprintf(bed->directory, sizeof bed->directory, "/tmp/kedge-index.XXXXXX");
    assert_non_null(mkdtemp(bed->directory));
    snprintf(bed->file, sizeof bed->file, "%s/" INDEX_CACHE_FILE_NAME, bed->directory);
    snprintf(bed->new_file, sizeof bed->new_file, "%s.new", bed->file);
    snprintf(bed->backend, sizeof bed->backend, "%s/db", bed->directory);
    close(open(bed->backend, O_CREAT | O_WRONLY, 0600)); /* its size says how much room there must be */
    kv_fixture_open(&bed->kv, NULL);
    for (int i = 0; i < KEYS; i++) {
        put(bed, i);
    }
    kv_fixture_commit(&bed->kv);
    *state = bed;
    return 0;
}

static int tear_down(void **state)
{
    struct bed *bed = *state;
    kv_fixture_close(&bed->kv);
    unlink(bed->file);
    unlink(bed->new_file);
    unlink(bed->backend);
    rmdir(bed->directory);
    free(bed);
    return 0;
}

static struct buffer content(const char *path)
{
    struct buffer out = {0};
    struct stat info;
    int fd = open(path, O_RDONLY);
    assert_int_equal(fstat(fd, &info), 0);
    assert_int_equal(read(fd, buffer_reserve(&out, (size_t)info.st_size), (size_t)info.st_size), info.st_size);
    out.len = (size_t)info.st_size;
    close(fd);
    return out;
}

static void test_a_stop_while_a_snapshot_is_made_leaves_the_one_before(void **state)
{
    struct bed *bed = *state;
    struct index_cache_file running = {.snap_dir = bed->directory};
    struct kv_cache_chunk chunk = {0};
    index_cache_file_write(bed->directory, bed->kv.kv);
    struct buffer before = content(bed->file);
    put(bed, KEYS); /* too little for another one */
    kv_fixture_commit(&bed->kv);
    assert_true(kv_index_cache_begin(bed->kv.kv));
    assert_true(kv_index_cache_step(bed->kv.kv, SIZE_MAX, &chunk));
    assert_false(chunk.last);
    assert_int_equal(index_cache_file_append(&running, &chunk), 0);
    kv_index_cache_state(bed->kv.kv, &chunk, true);
    buffer_free(&chunk.bytes);

    index_cache_file_write(bed->directory, bed->kv.kv);
    index_cache_file_close(&running);
    struct buffer after = content(bed->file);
    assert_true(bytes_equal(buffer_bytes(&before), buffer_bytes(&after)));
    assert_int_equal(access(bed->new_file, F_OK), -1);
    buffer_free(&before);
    buffer_free(&after);
}

static void test_one_that_cannot_have_its_name_goes(void **state)
{
    struct bed *bed = *state;
    assert_int_equal(mkdir(bed->file, 0700), 0);
    index_cache_file_write(bed->directory, bed->kv.kv);
    assert_int_equal(access(bed->new_file, F_OK), -1);
    assert_int_equal(rmdir(bed->file), 0);
}

static void test_a_database_larger_than_the_free_space_gets_a_cache(void **state)
{
    struct bed *bed = *state;
    assert_int_equal(truncate(bed->backend, (off_t)1 << 42), 0); /* a sparse file */
    index_cache_file_write(bed->directory, bed->kv.kv);
    assert_int_equal(access(bed->file, F_OK), 0);
}

int main(void)
{
    log_configure(LOG_ERROR, LOG_CONSOLE);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_stop_while_a_snapshot_is_made_leaves_the_one_before, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_one_that_cannot_have_its_name_goes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_database_larger_than_the_free_space_gets_a_cache, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
