/* Stores of machines with larger pages: made there, opened here, and the other way round. LMDB asks this file's sysconf
 * for the machine's page size, as everybody does; memory still comes in pages of 4 KiB. */
#include "base/error.h"
#include "base/log.h"
#include "kv/backend/backend.h"
#include "kv/backend/lmdb/lmdb_check.h"
#include "tests/support/lmdb_fixture.h"
#include "tests/support/lmdb_sample.h"
#include <dlfcn.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { MAP_BYTES = 64 << 20 };

static long machine_page;

/* ThreadSanitizer calls sysconf before it is ready. With no_sanitize, clang would still trace entry and exit. */
#ifdef __clang__
#define UNINSTRUMENTED __attribute__((disable_sanitizer_instrumentation))
#else
#define UNINSTRUMENTED __attribute__((no_sanitize("thread")))
#endif
UNINSTRUMENTED long ask_system(int name) __asm__("sysconf");

long ask_system(int name)
{
    static long (*real)(int);
    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "sysconf");
    }
    return name == _SC_PAGESIZE && machine_page != 0 ? machine_page : real(name);
}

static int teardown(void **state)
{
    machine_page = 0;
    return lmdb_fixture_teardown(state);
}

static uint64_t sum_of(struct backend *b)
{
    uint64_t sum;
    assert_int_equal(lmdb_sample_sum(b, &sum), 0);
    return sum;
}

/* Rows of the table `key` from `first` on, three of four deleted again. */
static void work(struct backend *b, uint64_t first)
{
    enum { ROWS = 2000 };
    static uint8_t keys[ROWS][17], value[300];
    static struct backend_op ops[ROWS];
    for (uint64_t i = 0; i < ROWS; i++) {
        put_be64(keys[i], first + i);
        keys[i][8] = '_';
        ops[i] = (struct backend_op){
            .table = BACKEND_KEY, .key = bytes_of(keys[i], 17), .value = bytes_of(value, sizeof value)};
    }
    struct backend_batch batch = {.ops = ops, .count = ROWS, .index = 100, .term = 2};
    assert_int_equal(backend_commit(b, &batch), 0);
    for (uint64_t i = 0; i < ROWS; i++) {
        ops[i].kind = i % 4 == 0 ? BACKEND_PUT : BACKEND_DELETE;
    }
    assert_int_equal(backend_commit(b, &batch), 0);
}

static void repack(struct backend *b)
{
    struct buffer cursor = {0};
    uint64_t before = backend_stats(b).size_in_use_bytes;
    do {
        assert_int_equal(backend_repack(b, 1 << 20, &cursor), 0);
    } while (cursor.len > 0);
    buffer_free(&cursor);
    assert_true(backend_stats(b).size_in_use_bytes < before * 3 / 4);
}

/* All that is done to a store, under each of the two. */
static void use(struct lmdb_fixture *f, long made_on, long used_on, uint32_t pages)
{
    struct lmdb_check check;
    machine_page = made_on;
    lmdb_sample_create(f->path);
    struct backend *b = lmdb_fixture_open(f, MAP_BYTES);
    uint64_t sum = sum_of(b);
    backend_close(b);
    machine_page = used_on;
    assert_int_equal(backend_check_file(f->path, &check), 0);
    assert_int_equal(check.page_bytes, pages);
    b = lmdb_fixture_open(f, MAP_BYTES);
    assert_true(sum_of(b) == sum);
    work(b, 1 << 20);
    repack(b);
    sum = sum_of(b);
    assert_int_equal(backend_lmdb_copy(b, f->copy, NULL), 0);
    backend_close(b);
    b = lmdb_fixture_open_at(f->copy, MAP_BYTES);
    assert_true(sum_of(b) == sum);
    work(b, 1 << 24);
    backend_close(b);
    assert_int_equal(backend_check_file(f->copy, &check), 0);
}

static void test_a_backend_opens_on_a_machine_with_other_pages(void **state)
{
    static const struct {
        long made_on, used_on;
        uint32_t pages;
    } cases[] = {{65536, 65536, 32768}, {65536, 0, 32768}, {16384, 16384, 16384},
                 {16384, 0, 16384},     {0, 65536, 4096},  {0, 16384, 4096}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        teardown(state);
        lmdb_fixture_setup(state);
        use(*state, cases[i].made_on, cases[i].used_on, cases[i].pages);
    }
}

int main(void)
{
    log_configure(LOG_FATAL, LOG_JSON);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_backend_opens_on_a_machine_with_other_pages, lmdb_fixture_setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
