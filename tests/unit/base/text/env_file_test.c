#include "base/text/env_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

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

/* systemd 252 ignores exactly the assignments on these lines. */
static void test_an_assignment_after_a_continued_comment_is_ambiguous(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int line; /* 0 = the file is not ambiguous */
    } rows[] = {
        {"# c \\\nA=1\nB=2\n", 2},   {"B='\n'\n#\\\nA=1", 4}, {"# c \\\\\\\nA=1", 2}, {"; c \\\n# d \\\nA=1", 3},
        {"# c \\\njunk \\\nA=1", 3}, {"# c \\\\\nA=1", 0},    {"# c \\\r\nA=1", 0},   {"# c \\ \nA=1", 0},
        {"# c \\\n\nA=1", 0},        {"#B=a,\\\n#b\nA=1", 0}, {"junk \\\nA=1", 0},    {"A='\n# c \\\nB=1'\n# c \\", 0},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct arena arena = {0};
        const char *error = env_file_check(&arena, "f", rows[i].text);
        const int line = error == NULL ? 0 : atoi(error + strlen("f: line "));
        if (line != rows[i].line) {
            fail_msg("%s: expected line %d, got %d", rows[i].text, rows[i].line, line);
        }
        arena_free(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_assignments_are_read_as_systemd_reads_them),
        cmocka_unit_test(test_an_assignment_after_a_continued_comment_is_ambiguous),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
