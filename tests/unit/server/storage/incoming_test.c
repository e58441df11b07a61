/* Snapshots from other members: which are converted while they arrive, and that a refused one leaves no file. */
#include "base/error.h"
#include "base/log.h"
#include "server/storage/incoming.h"
#include "snapshot/bbolt/outline.h"
#include "tests/support/snapshot_sample.h"
#include "tests/support/test_file.h"
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static const struct raft_position at = {.index = 9, .term = 2};

static struct world {
    char dir[32], *path;
    struct generation_config config;
    struct buffer plain, outlined;
} world;

static int set_up(void **state)
{
    (void)state;
    static const uint8_t value[300000];
    world = (struct world){.dir = "build/incoming.XXXXXX"};
    world.config.snap_dir = mkdtemp(world.dir);
    world.path = generation_snapshot(&world.config, at.index);
    struct backend *backend = backend_open_memory();
    for (uint64_t i = 1; i <= 600; i++) {
        uint8_t key[17] = {[8] = '_'};
        put_be64(key, i);
        struct backend_op op = {BACKEND_PUT, i % 5 == 0 ? BACKEND_LEASE : BACKEND_KEY, bytes_of(key, sizeof key),
                                bytes_of(value, i == 77 ? sizeof value : 2000)};
        assert_int_equal(
            backend_commit(backend,
                           &(struct backend_batch){.ops = &op, .count = 1, .index = at.index, .term = at.term}),
            0);
    }
    sample_export(backend, false, 1 << 20, &world.plain);
    sample_export_outlined(backend, &world.outlined);
    backend_close(backend);
    return 0;
}

/* Fails if any other file is left. */
static int tear_down(void **state)
{
    (void)state;
    generation_remove_file(world.path);
    free(world.path);
    buffer_free(&world.plain);
    buffer_free(&world.outlined);
    return rmdir(world.dir);
}

static int receive(const struct buffer *snapshot, size_t chunk, bool replace)
{
    struct incoming *in = incoming_new(&world.config, at);
    int error = 0;
    for (size_t done = 0; done < snapshot->len && error == 0; done += chunk) {
        error = incoming_write(
            in, bytes_of(snapshot->data + done, chunk < snapshot->len - done ? chunk : snapshot->len - done));
    }
    error = error != 0 ? error : incoming_save(in, replace);
    assert_true(error == 0 || strstr(incoming_reason(in), world.dir) != NULL);
    incoming_free(in);
    return error;
}

static void expect_refused(const struct buffer *snapshot, int error)
{
    assert_int_equal(receive(snapshot, 70000, true), error);
    assert_int_equal(access(world.path, F_OK), -1);
}

static void expect_file(const struct buffer *content)
{
    struct buffer file = test_file_read(world.path);
    assert_true(bytes_equal(buffer_bytes(&file), buffer_bytes(content)));
    buffer_free(&file);
}

static void converts_chunks_of_any_size(void **state)
{
    (void)state;
    static const size_t chunks[] = {7, PAGE_BYTES, PAGE_BYTES + 1, 1 << 24};
    for (size_t i = 0; i < sizeof chunks / sizeof chunks[0]; i++) {
        struct backend *backend;
        struct buffer again = {0};
        assert_int_equal(receive(&world.outlined, chunks[i], true), 0);
        assert_int_equal(backend_open_lmdb(&(struct backend_lmdb_config){.path = world.path}, &backend, NULL), 0);
        sample_export(backend, false, 1 << 20, &again);
        assert_true(bytes_equal(buffer_bytes(&again), buffer_bytes(&world.plain)));
        backend_close(backend);
        buffer_free(&again);
    }
}

static void keeps_bbolt_without_an_outline_and_for_etcd(void **state)
{
    (void)state;
    assert_int_equal(receive(&world.plain, 1000, true), 0);
    expect_file(&world.plain);
    world.config.keeps_snapshots = true;
    assert_int_equal(receive(&world.outlined, 1000, true), 0);
    expect_file(&world.outlined);
}

static void a_duplicate_does_not_replace_a_file_that_may_be_open(void **state)
{
    (void)state;
    struct stat first, second;
    assert_int_equal(receive(&world.outlined, 70000, false), 0);
    assert_int_equal(stat(world.path, &first), 0);
    assert_int_equal(receive(&world.outlined, 70000, false), 0);
    assert_int_equal(stat(world.path, &second), 0);
    assert_int_equal(second.st_ino, first.st_ino);
}

static void refuses_a_wrong_outline(void **state)
{
    (void)state;
    uint64_t roots[SNAPSHOT_TABLES];
    outline_get(world.outlined.data, roots);
    for (size_t i = 0; i < SNAPSHOT_TABLES; i++) {
        const uint64_t right = roots[i];
        for (roots[i] = right - 1; roots[i] <= right + 1; roots[i] += 2) {
            outline_put(world.outlined.data, roots);
            expect_refused(&world.outlined, ERR_CORRUPT_DATA);
        }
        roots[i] = right;
    }
}

static void refuses_a_truncated_snapshot(void **state)
{
    (void)state;
    world.outlined.len--;
    expect_refused(&world.outlined, ERR_CORRUPT_DATA);
}

static void refuses_a_kedge_database(void **state)
{
    (void)state;
    assert_int_equal(receive(&world.outlined, 70000, true), 0);
    struct buffer database = test_file_read(world.path);
    unlink(world.path);
    expect_refused(&database, ERR_CORRUPT_DATA);
    buffer_free(&database);
}

static void a_failed_write_leaves_nothing(void **state)
{
    (void)state;
    struct rlimit before;
    getrlimit(RLIMIT_FSIZE, &before);
    signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){500000, before.rlim_max});
    const int error = receive(&world.outlined, 70000, true);
    setrlimit(RLIMIT_FSIZE, &before);
    assert_int_equal(error, ERR_DISK_FULL);
    assert_int_equal(access(world.path, F_OK), -1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(converts_chunks_of_any_size),
        TEST(keeps_bbolt_without_an_outline_and_for_etcd),
        TEST(a_duplicate_does_not_replace_a_file_that_may_be_open),
        TEST(refuses_a_wrong_outline),
        TEST(refuses_a_truncated_snapshot),
        TEST(refuses_a_kedge_database),
        TEST(a_failed_write_leaves_nothing),
    };
    log_configure(LOG_FATAL, LOG_JSON);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
