#include "server/process/log_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

/* No descriptor is left when the file is to be changed: lines go on into the old one, and the next time it works. */
static void test_a_file_that_cannot_be_changed_is_written_on(void **state)
{
    (void)state;
    char directory[] = "/tmp/kedge-log.XXXXXX", path[64], text[64] = "";
    struct log_file file = {.path = path, .rotation = {.enabled = true, .max_bytes = 8}};
    struct rlimit limit, none;
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/e.log", directory);
    assert_int_equal(log_file_open(&file), 0);
    log_file_write(&file, bytes_str("first\n"));
    getrlimit(RLIMIT_NOFILE, &limit);
    none = (struct rlimit){.rlim_cur = 0, .rlim_max = limit.rlim_max};
    setrlimit(RLIMIT_NOFILE, &none);
    log_file_write(&file, bytes_str("second\n"));
    setrlimit(RLIMIT_NOFILE, &limit);
    FILE *stream = fopen(path, "r");
    assert_non_null(stream);
    assert_true(fread(text, 1, sizeof text - 1, stream) > 0);
    assert_string_equal(text, "first\nsecond\n");
    fclose(stream);
    log_file_write(&file, bytes_str("third\n"));
    stream = fopen(path, "r");
    memset(text, 0, sizeof text);
    assert_true(fread(text, 1, sizeof text - 1, stream) > 0);
    assert_string_equal(text, "third\n");
    fclose(stream);
    close(file.fd);
    char command[96];
    snprintf(command, sizeof command, "rm -r %s", directory);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_file_that_cannot_be_changed_is_written_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
