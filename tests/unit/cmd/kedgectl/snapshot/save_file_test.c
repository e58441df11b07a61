#include "cmd/kedgectl/snapshot/save_file.h"
#include "tests/support/test_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the four above first */
#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static struct arena arena;
static char directory[64], path[80], part[96];

static int setup(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/kedge-save.XXXXXX");
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/file", directory);
    snprintf(part, sizeof part, "%s/file.part", directory);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    unlink(path);
    unlink(part);
    rmdir(part);
    assert_int_equal(rmdir(directory), 0); /* nothing else was left in it */
    arena_free(&arena);
    return 0;
}

static void expect_content(const char *name, const char *expected)
{
    char content[64] = "";
    int fd = open(name, O_RDONLY);
    assert_true(fd >= 0);
    ssize_t n = read(fd, content, sizeof content - 1);
    close(fd);
    assert_int_equal(n, (ssize_t)strlen(expected));
    assert_string_equal(content, expected);
}

static void put_file(const char *name, const char *content, mode_t mode)
{
    int fd = open(name, O_WRONLY | O_CREAT, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, content, strlen(content)), (ssize_t)strlen(content));
    assert_int_equal(fchmod(fd, mode), 0);
    close(fd);
}

static bool exists(const char *name)
{
    return access(name, F_OK) == 0;
}

static void save(const char *content)
{
    struct save_file f;
    assert_null(save_file_open(&f, &arena, path));
    assert_null(save_file_write(&f, bytes_str(content)));
    save_file_sync_begin(&f);
    assert_null(save_file_commit(&f));
}

static void test_the_name_comes_last(void **state)
{
    struct save_file f;
    struct stat st;
    (void)state;
    assert_null(save_file_open(&f, &arena, path));
    assert_null(save_file_write(&f, bytes_str("whole")));
    assert_false(exists(path));
    assert_true(exists(part));
    assert_null(save_file_commit(&f));
    assert_false(exists(part));
    expect_content(path, "whole");
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
}

static void test_an_older_file_stays_until_then(void **state)
{
    struct save_file f;
    struct stat st;
    (void)state;
    put_file(path, "older", 0644);
    assert_null(save_file_open(&f, &arena, path));
    assert_null(save_file_write(&f, bytes_str("new")));
    expect_content(path, "older");
    save_file_discard(&f);
    expect_content(path, "older");
    assert_false(exists(part));
    save("newer");
    expect_content(path, "newer");
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
}

static void test_what_a_killed_save_left_is_written_over(void **state)
{
    struct stat st;
    (void)state;
    put_file(part, "half of something, and longer than what comes now", 0644);
    save("whole");
    expect_content(path, "whole");
    assert_false(exists(part));
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
}

static void test_a_second_save_to_the_name_is_refused_while_one_is_under_way(void **state)
{
    struct save_file first, second;
    (void)state;
    assert_null(save_file_open(&first, &arena, path));
    assert_null(save_file_write(&first, bytes_str("first")));
    const char *error = save_file_open(&second, &arena, path);
    assert_non_null(error);
    assert_non_null(strstr(error, "another save to"));
    assert_null(save_file_commit(&first));
    expect_content(path, "first");
    save("second");
    expect_content(path, "second");
}

static void test_only_a_plain_file_is_replaced(void **state)
{
    struct save_file f;
    (void)state;
    assert_non_null(strstr(save_file_open(&f, &arena, directory), "is not a regular file"));
    assert_non_null(strstr(save_file_open(&f, &arena, "/dev/null/file"), "not a directory"));
    assert_int_equal(mkdir(part, 0700), 0);
    assert_non_null(strstr(save_file_open(&f, &arena, path), "is a directory"));
    assert_int_equal(rmdir(part), 0);
    put_file(path, "target", 0600);
    assert_int_equal(symlink(path, part), 0); /* not written through */
    assert_non_null(save_file_open(&f, &arena, path));
    expect_content(path, "target");
}

static void put_link(const char *name, const char *target)
{
    assert_int_equal(symlink(target, name), 0);
}

static void expect_link(const char *name)
{
    struct stat st;
    assert_int_equal(lstat(name, &st), 0);
    assert_true(S_ISLNK(st.st_mode));
}

static void test_a_link_stays_and_its_file_is_replaced(void **state)
{
    char first[96], second[96];
    (void)state;
    snprintf(first, sizeof first, "%s/first", directory);
    snprintf(second, sizeof second, "%s/second", directory);
    put_link(first, "second"); /* beside it */
    put_link(second, path);
    for (int there = 0; there < 2; there++) {
        struct save_file f;
        assert_null(save_file_open(&f, &arena, first));
        assert_string_equal(f.path, first);
        assert_null(save_file_write(&f, bytes_str(there ? "later" : "whole")));
        assert_true(exists(part));
        assert_true(exists(path) == (there == 1));
        assert_null(save_file_commit(&f));
        expect_link(first);
        expect_link(second);
        expect_content(path, there ? "later" : "whole");
    }
    assert_int_equal(unlink(first), 0);
    put_link(first, "first");
    struct save_file f;
    assert_non_null(strstr(save_file_open(&f, &arena, first), "(too many levels of symbolic links)"));
    unlink(first);
    unlink(second);
}

static void test_an_open_descriptor_has_many_names(void **state)
{
    char link[96], name[64];
    (void)state;
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    assert_int_equal(write(fd, "before ", 7), 7);
    static const char *const names[] = {"/dev/fd/%d", "/proc/self/fd/%d"};
    snprintf(link, sizeof link, "%s/link", directory);
    for (size_t i = 0; i < 4; i++) {
        struct save_file f;
        snprintf(name, sizeof name, names[i / 2], fd);
        if (i % 2 == 1) {
            put_link(link, name);
        }
        assert_null(save_file_open(&f, &arena, i % 2 == 1 ? link : name));
        assert_null(f.file);
        assert_false(f.is_stdout);
        assert_null(save_file_write(&f, bytes_str("x")));
        assert_null(save_file_commit(&f));
        unlink(link);
    }
    close(fd);
    expect_content(path, "before xxxx");
    struct save_file f;
    assert_non_null(strstr(save_file_open(&f, &arena, name), "could not open")); /* it is closed */
}

static void test_pipes_and_devices_are_written_to_straight(void **state)
{
    struct save_file f;
    char content[8] = "";
    (void)state;
    assert_null(save_file_open(&f, &arena, "/dev/null"));
    assert_null(save_file_write(&f, bytes_str("x")));
    assert_null(save_file_commit(&f));
    assert_int_equal(mkfifo(path, 0600), 0);
    int reader = open(path, O_RDONLY | O_NONBLOCK);
    assert_null(save_file_open(&f, &arena, path));
    assert_null(save_file_write(&f, bytes_str("piped")));
    assert_null(save_file_commit(&f));
    assert_int_equal(read(reader, content, sizeof content), 5);
    assert_string_equal(content, "piped");
    close(reader);
    assert_false(exists(part));
}

static void test_no_room_is_an_error_and_nothing_stays(void **state)
{
    struct rlimit before, small = {.rlim_cur = 10};
    struct save_file f;
    (void)state;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    small.rlim_max = before.rlim_max;
    assert_null(save_file_open(&f, &arena, path));
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    const char *error = save_file_write(&f, bytes_str("eleven bytes and more"));
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_non_null(error);
    assert_string_equal(error, "could not write snapshot (file too large)");
    save_file_discard(&f);
    assert_false(exists(part) || exists(path));
}

/* A process that has begun a save and gets the signal. */
static int end_by(int number)
{
    int ready[2], status;
    char byte;
    assert_int_equal(pipe(ready), 0);
    pid_t child = fork();
    if (child == 0) {
        struct save_file f;
        signal(number, SIG_DFL); /* a background job and nohup start the test with some signals ignored */
        bool good = save_file_open(&f, &arena, path) == NULL && save_file_write(&f, bytes_str("half")) == NULL;
        if (good && write(ready[1], "x", 1) == 1) {
            pause();
        }
        _exit(1);
    }
    assert_int_equal(read(ready[0], &byte, 1), 1);
    assert_int_equal(kill(child, number), 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    close(ready[0]);
    close(ready[1]);
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
}

static void test_a_signal_leaves_nothing_and_is_told_to_the_parent(void **state)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
    (void)state;
    put_file(path, "older", 0600);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        assert_int_equal(end_by(signals[i]), signals[i]);
        assert_false(exists(part));
        expect_content(path, "older");
    }
}

static void test_sigkill_leaves_the_part_and_the_next_save_takes_it_over(void **state)
{
    (void)state;
    assert_int_equal(end_by(SIGKILL), SIGKILL);
    assert_true(exists(part));
    assert_false(exists(path));
    save("whole");
    assert_false(exists(part));
    expect_content(path, "whole");
}

/* SMB lets only the locking descriptor read. Without its name, the file is readable in just that way here too. */
static void test_the_locked_file_is_not_opened_again(void **state)
{
    struct save_file f;
    struct snapshot_file file;
    uint8_t content[3];
    int number;
    (void)state;
    assert_null(save_file_open(&f, &arena, path));
    assert_null(save_file_write(&f, bytes_str("new")));
    assert_int_equal(unlink(part), 0);
    assert_null(save_file_read(&f, &file));
    assert_int_equal(file.source.read(&file.source, 0, content, 3, &number), 0);
    assert_memory_equal(content, "new", 3);
    snapshot_file_close(&file);
    save_file_discard(&f);
}

static void test_direct_and_cached_writes_join_at_any_offset(void **state)
{
    enum { STEP = 50000 };
    static uint8_t content[(4 << 20) + 2 * STEP];
    static const size_t switches[] = {0, 1, 2 << 20, (4 << 20) + STEP, sizeof content};
    (void)state;
    for (size_t at = 0; at < sizeof content; at += 8) {
        put_le64(content + at, at);
    }
    for (size_t i = 0; i < sizeof switches / sizeof switches[0]; i++) {
        struct save_file f;
        size_t end = switches[i];
        assert_null(save_file_open(&f, &arena, path));
        save_file_direct_begin(&f);
        for (size_t at = 0; at < end; at += STEP) {
            assert_null(save_file_write(&f, bytes_of(content + at, end - at < STEP ? end - at : STEP)));
        }
        assert_null(save_file_direct_end(&f));
        assert_null(save_file_write(&f, bytes_of(content + end, sizeof content - end)));
        assert_null(save_file_commit(&f));
        struct buffer saved = test_file_read(path);
        assert_true(bytes_equal(buffer_bytes(&saved), bytes_of(content, sizeof content)));
        buffer_free(&saved);
    }
}

static void test_an_error_in_the_last_direct_write_is_reported(void **state)
{
    static uint8_t chunk[2 << 20];
    struct rlimit before;
    struct save_file f;
    (void)state;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    assert_null(save_file_open(&f, &arena, path));
    save_file_direct_begin(&f);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){.rlim_cur = 10000, .rlim_max = before.rlim_max}), 0);
    const char *error = save_file_write(&f, bytes_of(chunk, sizeof chunk));
    error = error != NULL ? error : save_file_direct_end(&f);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_non_null(error);
    assert_string_equal(error, "could not write snapshot (file too large)");
    save_file_discard(&f);
    assert_false(exists(part) || exists(path));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_name_comes_last, setup, teardown),
        cmocka_unit_test_setup_teardown(test_direct_and_cached_writes_join_at_any_offset, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_error_in_the_last_direct_write_is_reported, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_locked_file_is_not_opened_again, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_older_file_stays_until_then, setup, teardown),
        cmocka_unit_test_setup_teardown(test_what_a_killed_save_left_is_written_over, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_second_save_to_the_name_is_refused_while_one_is_under_way, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_only_a_plain_file_is_replaced, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_link_stays_and_its_file_is_replaced, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_open_descriptor_has_many_names, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pipes_and_devices_are_written_to_straight, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_room_is_an_error_and_nothing_stays, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_signal_leaves_nothing_and_is_told_to_the_parent, setup, teardown),
        cmocka_unit_test_setup_teardown(test_sigkill_leaves_the_part_and_the_next_save_takes_it_over, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
