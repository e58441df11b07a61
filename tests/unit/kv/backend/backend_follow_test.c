/* A copy that began at some moment of a store's life has the same rows in the end, however much was changed since. */
#include "kv/backend/backend_follow.h"

#include "base/error.h"
#include "base/random.h"
#include "tests/support/lmdb_sample.h"
#include "tests/support/memory_member.h"
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { OPS = 60, ROWS = 200, VALUE = 3000, KEY = BACKEND_KEY_MAX + 100 };

struct life {
    struct backend *backend, *copy;
    struct backend_follow follow;
    struct random random;
    uint64_t index;
};

/* Puts and deletes of few rows, some of them of names longer than LMDB's keys. */
static void change(struct life *l, bool noted)
{
    static const enum backend_table tables[] = {BACKEND_KEY, BACKEND_LEASE, BACKEND_AUTH_USERS};
    static uint8_t keys[OPS][KEY], value[VALUE];
    struct backend_op ops[OPS];
    struct backend_batch batch = {
        .ops = ops, .count = 1 + random_below(&l->random, OPS - 1), .index = ++l->index, .term = 3};
    for (size_t i = 0; i < batch.count; i++) {
        enum backend_table table = tables[random_below(&l->random, 3)];
        bool put = random_below(&l->random, 3) > 0;
        size_t len = table == BACKEND_AUTH_USERS && random_below(&l->random, 4) == 0 ? KEY : 17;
        memset(keys[i], 'k', KEY);
        put_be64(keys[i], random_below(&l->random, ROWS));
        ops[i] = (struct backend_op){.kind = put ? BACKEND_PUT : BACKEND_DELETE,
                                     .table = (uint8_t)table,
                                     .key = bytes_of(keys[i], len),
                                     .value = bytes_of(value, put ? random_below(&l->random, VALUE) : 0)};
    }
    assert_int_equal(backend_commit(l->backend, &batch), 0);
    if (noted) {
        backend_follow_note(&l->follow, &batch);
    }
}

static uint64_t sum_of(struct backend *b)
{
    uint64_t sum;
    assert_int_equal(lmdb_sample_sum(b, &sum), 0);
    return sum;
}

static void test_a_copy_catches_up_with_a_backend_that_goes_on(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct life l = {.backend = backend_open_memory(), .copy = backend_open_memory()};
        bool same = false;
        random_seed(&l.random, seed);
        for (int i = 0; i < 10; i++) {
            change(&l, false);
        }
        for (uint64_t i = random_below(&l.random, 3); i > 0; i--) {
            change(&l, true); /* before the copy's moment, and noted all the same */
        }
        memory_backend_copy(l.backend, l.copy);
        for (uint64_t i = random_below(&l.random, 20); i > 0; i--) {
            change(&l, true);
        }
        for (size_t budget = 1000; !same; budget *= 2) {
            assert_int_equal(backend_follow_step(&l.follow, l.backend, l.copy, budget, &same), 0);
            if (!same && random_below(&l.random, 2) == 0) {
                change(&l, true);
            }
        }
        assert_true(sum_of(l.backend) == sum_of(l.copy)); /* the position is a row too */
        backend_follow_free(&l.follow);
        backend_close(l.backend);
        backend_close(l.copy);
    }
}

static void test_an_error_of_the_copy_is_told(void **state)
{
    (void)state;
    struct life l = {.backend = backend_open_memory(), .copy = backend_open_memory()};
    bool same;
    random_seed(&l.random, 1);
    change(&l, true);
    backend_memory_fail(l.copy, ERR_DISK_FULL);
    assert_int_equal(backend_follow_step(&l.follow, l.backend, l.copy, 1 << 20, &same), ERR_DISK_FULL);
    backend_follow_free(&l.follow);
    backend_close(l.backend);
    backend_close(l.copy);
}

/* --- the files ---------------------------------------------------------------------------------------------------- */

struct copying {
    struct backend *from;
    const char *path;
    const atomic_bool *give_up;
    atomic_bool over;
    int error;
};

static void *copy_file(void *arg)
{
    struct copying *c = arg;
    c->error = backend_lmdb_copy(c->from, c->path, c->give_up);
    atomic_store(&c->over, true);
    return NULL;
}

static struct backend *must_open(const char *path)
{
    const struct backend_lmdb_config config = {.path = path, .map_bytes = 256 << 20, .unsafe_no_sync = true};
    struct backend *b = NULL;
    assert_int_equal(backend_open_lmdb(&config, &b, NULL), 0);
    return b;
}

static void test_a_backend_on_disk_is_written_to_while_it_is_copied(void **state)
{
    (void)state;
    char directory[] = "/tmp/kedge-follow-XXXXXX", path[64], copy[64], lock[72];
    atomic_bool give_up = false;
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/db", directory);
    snprintf(copy, sizeof copy, "%s/copy", directory);
    struct life l = {.backend = must_open(path)};
    random_seed(&l.random, 7);
    for (int i = 0; i < 200; i++) {
        change(&l, false);
    }
    uint64_t size = backend_stats(l.backend).size_bytes;
    struct copying c = {.from = l.backend, .path = copy, .give_up = &give_up};
    pthread_t thread;
    size_t commits = 0;
    bool same = false;
    backend_lmdb_hold_size(l.backend, true);
    assert_int_equal(pthread_create(&thread, NULL, copy_file, &c), 0);
    for (; !atomic_load(&c.over) || commits < 10; commits++) {
        change(&l, true);
    }
    pthread_join(thread, NULL);
    assert_int_equal(c.error, 0);
    assert_int_equal(backend_stats(l.backend).size_bytes, size); /* not what the copy keeps from being used again */
    l.copy = must_open(copy);
    while (!same) {
        assert_int_equal(backend_follow_step(&l.follow, l.backend, l.copy, 100000, &same), 0);
    }
    assert_true(sum_of(l.backend) == sum_of(l.copy));
    backend_close(l.copy);
    give_up = true;
    assert_int_equal(backend_lmdb_copy(l.backend, copy, &give_up), ERR_STOPPED);
    assert_int_equal(access(copy, F_OK), -1);
    backend_follow_free(&l.follow);
    backend_close(l.backend);
    for (int i = 0; i < 2; i++) {
        const char *name = i == 0 ? path : copy;
        snprintf(lock, sizeof lock, "%s-lock", name);
        unlink(name);
        unlink(lock);
    }
    assert_int_equal(rmdir(directory), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_copy_catches_up_with_a_backend_that_goes_on),
        cmocka_unit_test(test_an_error_of_the_copy_is_told),
        cmocka_unit_test(test_a_backend_on_disk_is_written_to_while_it_is_copied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
