#include "base/text/env_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void test_assignments_are_read_as_systemd_reads_them(void **state)
{
    (void)state;
    static const struct {
        const char *text, *expected;
    } rows[] = {
        {"", ""},
        {"A=1\nA=2", "A<1>A<2>"},
        {" A = one two \t\r\nB=\r\n", "A<one two>B<>"},
        {"#A=1\n ;B=2\nno assignment\nC=3 # kept", "C<3 # kept>"},
        {"# comment \\\nA=1", "A<1>"},
        {"A=a,\\\n  b\nB=\\x\\\\\\ ", "A<a,  b>B<x\\ >"},
        {"A='a\\\n\"b'", "A<a\\\n\"b>"},
        {"A=\"\\\"\\\\\\$\\`\\n\\\nb\"", "A<\"\\$`\\nb>"},
        {"A=\"a \" 'b' c\"d\"", "A<a bc\"d\">"},
        {"A=$B=${C}", "A<$B=${C}>"},
        {"A=\"open\nB=1", "A<open\nB=1>"},
        {"A=a\\", "A<a>"},
        {"export A=1", "export A<1>"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct arena arena = {0};
        const char *text = rows[i].text, *actual = "";
        for (struct env_assignment a; env_file_next(&arena, &text, &a);) {
            actual = arena_printf(&arena, "%s%s<%s>", actual, a.name, a.value);
        }
        assert_string_equal(actual, rows[i].expected);
        arena_free(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_assignments_are_read_as_systemd_reads_them)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
