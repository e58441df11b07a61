#include "server/audit/audit_target.h"

#include "base/bytes.h"
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[64], path[80], before[80];

static int set_up(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/kedge-audit.XXXXXX");
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/log", directory);
    snprintf(before, sizeof before, "%s/log.1", directory);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    unlink(path);
    unlink(before);
    return rmdir(directory);
}

static size_t size_of(const char *name)
{
    struct stat info;
    return stat(name, &info) == 0 ? (size_t)info.st_size : 0;
}

/* Lines of `len` bytes with their end, numbered from `first`. */
static void add_lines(struct buffer *out, unsigned first, unsigned count, int len)
{
    for (unsigned i = 0; i < count; i++) {
        buffer_printf(out, "%-*u\n", len - 1, first + i);
    }
}

static void write_lines(struct audit_target *target, unsigned first, unsigned count, int len)
{
    struct buffer lines = {0};
    int error;
    add_lines(&lines, first, count, len);
    assert_int_equal(audit_target_write(target, buffer_bytes(&lines), &error), lines.len);
    assert_int_equal(error, 0);
    buffer_free(&lines);
}

/* Reads numbered lines; none of them may cross the border of a page. */
static unsigned read_lines(const char *name, unsigned *first)
{
    FILE *file = fopen(name, "r");
    char line[8192];
    unsigned count = 0;
    assert_non_null(file);
    for (long at = 0; fgets(line, sizeof line, file) != NULL; at = ftell(file)) {
        size_t blanks = strspn(line, " ");
        if (line[blanks] == '\n') {
            continue;
        }
        unsigned number = (unsigned)strtoul(line, NULL, 10);
        *first = count == 0 ? number : *first;
        assert_int_equal(number, *first + count++);
        assert_int_equal((at + (long)blanks) / 4096, (ftell(file) - 1) / 4096);
    }
    fclose(file);
    return count;
}

static void test_no_line_crosses_a_page(void **state)
{
    (void)state;
    struct audit_target target = {.name = path, .fd = -1};
    unsigned first = 0;
    for (unsigned i = 0; i < 40; i++) {
        write_lines(&target, i * 10, 10, 150 + (int)i * 50);
    }
    assert_int_equal(read_lines(path, &first), 400);
    assert_int_equal(first, 0);
    audit_target_close(&target);
}

static void test_the_file_and_the_one_before_it_are_bounded(void **state)
{
    (void)state;
    struct audit_target target = {.name = path, .fd = -1, .max_bytes = 1 << 20};
    for (unsigned i = 0; i < 30; i++) {
        write_lines(&target, i * 1000, 1000, 200);
        assert_in_range(size_of(path) + size_of(before), 1, 1 << 20);
    }
    unsigned first = 0, older = 0, count = read_lines(path, &first);
    assert_int_equal(first + count, 30000);
    count = read_lines(before, &older);
    assert_int_equal(older + count, first);
    assert_in_range(count, 2000, 3000);
    audit_target_close(&target);
}

static void test_a_file_that_was_deleted_is_made_again(void **state)
{
    (void)state;
    struct audit_target target = {.name = path, .fd = -1, .durable = true};
    struct buffer lines = {0};
    unsigned first = 0;
    int error;
    write_lines(&target, 0, 10, 100);
    unlink(path);
    rmdir(directory);
    add_lines(&lines, 10, 10, 100);
    assert_int_equal(audit_target_write(&target, buffer_bytes(&lines), &error), 0);
    assert_int_equal(error, ENOENT);
    assert_int_equal(mkdir(directory, 0700), 0);
    assert_int_equal(audit_target_write(&target, buffer_bytes(&lines), &error), lines.len);
    assert_int_equal(read_lines(path, &first), 10);
    assert_int_equal(first, 10);
    buffer_free(&lines);
    audit_target_close(&target);
}

static void test_half_a_line_of_somebody_else_ends_before_the_next(void **state)
{
    (void)state;
    struct audit_target target = {.name = path, .fd = -1};
    FILE *file = fopen(path, "w");
    char text[100];
    fputs("half", file);
    fclose(file);
    write_lines(&target, 7, 1, 10);
    file = fopen(path, "r");
    assert_non_null(fgets(text, sizeof text, file));
    assert_string_equal(text, "half\n");
    assert_non_null(fgets(text, sizeof text, file));
    assert_string_equal(text, "7        \n");
    fclose(file);
    audit_target_close(&target);
}

/* Whoever listens is gone, and comes back. */
static void test_a_socket_gets_whole_lines(void **state)
{
    (void)state;
    char name[100], text[200];
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int error;
    snprintf(name, sizeof name, "unix:%s", path);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    struct audit_target target = {.name = name, .fd = -1};
    assert_false(audit_target_is_file(&target));
    for (int round = 0; round < 2; round++) {
        int listener = socket(AF_UNIX, SOCK_DGRAM, 0);
        assert_int_equal(bind(listener, (struct sockaddr *)&address, sizeof address), 0);
        write_lines(&target, 1, 2, 30);
        assert_int_equal(recv(listener, text, sizeof text, 0), 30);
        assert_int_equal(recv(listener, text, sizeof text, 0), 30);
        close(listener);
        unlink(path);
        assert_int_equal(audit_target_write(&target, bytes_str("lost\n"), &error), 0);
        assert_int_not_equal(error, 0);
    }
    audit_target_close(&target);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_no_line_crosses_a_page, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_file_and_the_one_before_it_are_bounded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_file_that_was_deleted_is_made_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_half_a_line_of_somebody_else_ends_before_the_next, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_socket_gets_whole_lines, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
