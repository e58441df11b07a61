/* A disk that is full or fails during a commit. The database must never be reported as corrupt because of that, at run
 * time or at the next open, and an I/O error must never pass for a full disk. LMDB writes through this file's pwrite,
 * writev and fdatasync. */
#include "base/error.h"
#include "base/log.h"
#include "base/random.h"
#include "kv/backend/backend.h"
#include "kv/backend/lmdb/lmdb_check.h"
#include "tests/support/lmdb_fixture.h"
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { META_BYTES = 152, MAP_BYTES = 64 << 20, REPORTED_AS_CORRUPT = 42 };

static struct {
    size_t free_bytes; /* for pages; as on a copy-on-write file system, overwriting takes space too */
    enum { META_WORKS, META_REFUSED, META_SYNC_REFUSED, META_CUT_SHORT, META_KINDS } meta;
    int sync_error;
} disk;

static void repair_disk(void)
{
    disk.free_bytes = SIZE_MAX;
    disk.meta = META_WORKS;
    disk.sync_error = 0;
}

static ssize_t no_space(void)
{
    errno = ENOSPC;
    return -1;
}

static ssize_t write_meta(int fd, const void *data, size_t len, off_t at)
{
    int how = disk.meta;
    disk.meta = META_WORKS; /* LMDB then restores the page's transaction number */
    ssize_t done = how == META_REFUSED ? 0 : syscall(SYS_pwrite64, fd, data, how == META_CUT_SHORT ? len / 2 : len, at);
    return how == META_REFUSED || how == META_SYNC_REFUSED ? no_space() : done;
}

ssize_t write_at(int fd, const void *data, size_t len, off_t at) __asm__("pwrite");

ssize_t write_at(int fd, const void *data, size_t len, off_t at)
{
    if (len < META_BYTES) {
        return write_meta(fd, data, len, at);
    }
    size_t count = len < disk.free_bytes ? len : disk.free_bytes;
    disk.free_bytes -= count;
    return count == 0 ? no_space() : syscall(SYS_pwrite64, fd, data, count, at);
}

ssize_t write_many(int fd, const struct iovec *pages, int count) __asm__("writev");

ssize_t write_many(int fd, const struct iovec *pages, int count)
{
    off_t at = lseek(fd, 0, SEEK_CUR);
    ssize_t done = 0, n;
    for (int i = 0; i < count && (n = write_at(fd, pages[i].iov_base, pages[i].iov_len, at + done)) > 0; i++) {
        done += n;
    }
    errno = done == 0 ? errno : 0;
    return done == 0 ? -1 : done;
}

int sync_data(int fd) __asm__("fdatasync");

int sync_data(int fd)
{
    (void)fd; /* no test here loses the page cache */
    errno = disk.sync_error != 0 ? disk.sync_error : errno;
    return disk.sync_error != 0 ? -1 : 0;
}

static int setup(void **state)
{
    repair_disk();
    return lmdb_fixture_setup(state);
}

/* Leases have keys of eight bytes, as LMDB's free list has, so their pages can be mistaken for its pages. */
static int commit_random(struct backend *b, struct random *random, uint64_t index)
{
    enum { MAX_OPS = 12 };
    static const uint8_t value[9000];
    uint8_t keys[MAX_OPS][17];
    struct backend_op ops[MAX_OPS];
    size_t count = 1 + random_below(random, MAX_OPS);
    for (size_t i = 0; i < count; i++) {
        bool lease = random_below(random, 2) == 0;
        memset(keys[i], '_', sizeof keys[i]);
        put_be64(keys[i], 1 + random_below(random, 60));
        ops[i] = (struct backend_op){.kind = random_below(random, 4) == 0 ? BACKEND_DELETE : BACKEND_PUT,
                                     .table = lease ? BACKEND_LEASE : BACKEND_KEY,
                                     .key = bytes_of(keys[i], lease ? 8 : 17),
                                     .value = bytes_of(value, random_below(random, lease ? 900 : sizeof value))};
    }
    return backend_commit(b, &(struct backend_batch){.ops = ops, .count = count, .index = index, .term = 1});
}

static uint64_t stored_index(struct backend *b)
{
    struct backend_read *r;
    struct bytes value;
    assert_int_equal(backend_read_begin(b, &r), 0);
    assert_int_equal(backend_get(r, BACKEND_META, bytes_str("consistent_index"), &value), 0);
    uint64_t index = get_be64(value.data);
    backend_read_end(r);
    return index;
}

static struct backend *open_unsynced(const struct lmdb_fixture *f, void (*fault)(const char *text))
{
    const struct backend_lmdb_config config = {
        .path = f->path, .map_bytes = MAP_BYTES, .unsafe_no_sync = true, .fault = fault};
    struct backend *b;
    char *reason;
    if (backend_open_lmdb(&config, &b, &reason) != 0) {
        fail_msg("%s", reason);
    }
    return b;
}

static void test_commits_that_a_full_disk_cuts_short_leave_a_valid_file(void **state)
{
    const char *rounds = getenv("KEDGE_TEST_COMMITS");
    struct random random;
    struct lmdb_check check;
    uint64_t index = 1;
    random_seed(&random, 1);
    struct backend *b = open_unsynced(*state, NULL);
    assert_int_equal(commit_random(b, &random, index), 0);
    for (long round = rounds == NULL ? 400 : strtol(rounds, NULL, 10); round > 0; round--) {
        disk.free_bytes = random_below(&random, 2) == 0 ? SIZE_MAX : 512 * random_below(&random, 160);
        disk.meta = (int)random_below(&random, META_KINDS);
        int error = commit_random(b, &random, index + 1);
        repair_disk();
        assert_int_not_equal(error, ERR_CORRUPT_DATA);
        index += error == 0;
        backend_close(b);
        if (backend_check_file(((struct lmdb_fixture *)*state)->path, &check) != 0) {
            fail_msg("%ld rounds before the end: %s", round, check.reason);
        }
        b = open_unsynced(*state, NULL);
        assert_int_equal(stored_index(b), index);
    }
    backend_close(b);
}

static void test_a_failed_sync_is_an_io_error_even_if_the_disk_is_nearly_full(void **state)
{
    struct lmdb_fixture *f = *state;
    struct backend *b = lmdb_fixture_open(f, MAP_BYTES);
    struct rlimit before;
    struct stat st;
    assert_int_equal(stat(f->path, &st), 0);
    assert_int_equal(truncate(f->path, st.st_size + (1 << 20)), 0); /* the commit fits, but the file cannot grow */
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){(rlim_t)st.st_size + (1 << 20), before.rlim_max}), 0);
    disk.sync_error = EIO;
    int error = lmdb_fixture_put(b, 0, 1, 10);
    repair_disk();
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(error, ERR_IO);
    assert_int_equal(lmdb_fixture_put(b, 0, 1, 10), ERR_IO);
    char *fault = backend_fault(b);
    assert_non_null(strstr(fault, strerror(EIO)));
    free(fault);
    backend_close(b);
}

static void report_corruption(const char *text)
{
    (void)text;
    _exit(REPORTED_AS_CORRUPT);
}

/* Returns the exit status of a server whose commit meets this fault, and its log. */
static int run_server(const struct lmdb_fixture *f, int meta, int sync_error, char *log, size_t log_bytes)
{
    int pipe_fds[2], status;
    assert_int_equal(pipe(pipe_fds), 0);
    fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        const struct backend_lmdb_config config = {.path = f->path, .map_bytes = MAP_BYTES, .fault = report_corruption};
        struct backend *b;
        dup2(pipe_fds[1], STDERR_FILENO);
        if (backend_open_lmdb(&config, &b, NULL) == 0) {
            disk.meta = meta;
            disk.sync_error = sync_error;
            (void)lmdb_fixture_put(b, 0, 1, 10);
            (void)lmdb_fixture_put(b, 0, 1, 10);
        }
        _exit(0);
    }
    close(pipe_fds[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    ssize_t len = read(pipe_fds[0], log, log_bytes - 1);
    log[len < 0 ? 0 : len] = '\0';
    close(pipe_fds[0]);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void test_a_server_exits_after_a_failed_write_without_reporting_corruption(void **state)
{
    char log[2000];
    assert_int_equal(run_server(*state, META_REFUSED, 0, log, sizeof log), 1);
    assert_non_null(strstr(log, strerror(ENOSPC)));
    assert_int_equal(run_server(*state, META_CUT_SHORT, 0, log, sizeof log), 1);
    assert_int_equal(run_server(*state, META_WORKS, EIO, log, sizeof log), 1);
    assert_non_null(strstr(log, strerror(EIO)));
    assert_int_equal(run_server(*state, META_WORKS, 0, log, sizeof log), 0);
}

int main(void)
{
    log_configure(LOG_FATAL, LOG_JSON);
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, lmdb_fixture_teardown)
        TEST(test_commits_that_a_full_disk_cuts_short_leave_a_valid_file),
        TEST(test_a_failed_sync_is_an_io_error_even_if_the_disk_is_nearly_full),
        TEST(test_a_server_exits_after_a_failed_write_without_reporting_corruption),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
