/* Colors, widths and clipping for a terminal. */
#include "base/text/terminal.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_names_are_shortened_in_the_middle(void **state)
{
    (void)state;
    struct arena arena = {0};
    assert_string_equal(terminal_shorten(&arena, "kedge-0", 7), "kedge-0");
    assert_string_equal(terminal_shorten(&arena, "production-kedge-12", 10), "prod…ge-12");
    for (size_t columns = 1; columns < 14; columns++) {
        assert_in_range(terminal_width(terminal_shorten(&arena, "東京é-大阪-名", columns)), 1, columns);
    }
    arena_free(&arena);
}

static void test_lines_break_at_spaces(void **state)
{
    (void)state;
    struct arena arena = {0};
    assert_string_equal(terminal_wrap(&arena, "one two three much-too-long a b", 7),
                        "one two\nthree\nmuch-too-long\na b");
    arena_free(&arena);
}

static void test_clipping_ends_every_color(void **state)
{
    (void)state;
    struct buffer out = {0};
    terminal_clip(&out, "\033[31mcritical\033[0m\n東京都\nthird\n", 2, 5);
    buffer_append(&out, "", 1);
    assert_string_equal((const char *)out.data, "\033[31mcriti\033[0m\n東京\n");
    buffer_free(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names_are_shortened_in_the_middle),
        cmocka_unit_test(test_lines_break_at_spaces),
        cmocka_unit_test(test_clipping_ends_every_color),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
