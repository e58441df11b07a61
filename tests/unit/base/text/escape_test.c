/* A caller's text stays text, and stays within its limit, in every kind of output. */
#include "base/text/escape.h"
#include "base/text/gotext.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

typedef void escape_fn(struct buffer *out, struct bytes text, size_t limit);

/* ESC, a newline, quotes, markup, DEL, a C1 control, a bidirectional override, a stray byte and a tag character. */
static const char hostile[] = "\x1b[2J\n\"'\\<&>\x7f\xc2\x9b\xe2\x80\xae\xff\xf3\xa0\x80\x81\xc3\xa4";

static void expect(escape_fn *escape, const char *text, size_t limit, const char *want)
{
    struct buffer out = {0};
    escape(&out, bytes_str(text), limit);
    buffer_append(&out, "", 1);
    assert_string_equal((const char *)out.data, want);
    buffer_free(&out);
}

static void test_each_kind_escapes_hostile_text(void **state)
{
    (void)state;
    expect(escape_text, hostile, 200, "\\x1b[2J\\n\"'\\<&>\\x7f\\u009b\\u202e\\xff\\U000e0001\xc3\xa4");
    expect(escape_quoted, hostile, 200, "\"\\x1b[2J\\n\\\"'\\\\<&>\\x7f\\u009b\\u202e\\xff\\U000e0001\xc3\xa4\"");
    expect(escape_json, hostile, 200,
           "\"\\u001b[2J\\n\\\"'\\\\<&>\\u007f\\u009b\\u202e\\ufffd\\udb40\\udc01\xc3\xa4\"");
    expect(escape_html, hostile, 200,
           "\\x1b[2J\\n&quot;&#39;\\&lt;&amp;&gt;\\x7f\\u009b\\u202e\\xff\\U000e0001\xc3\xa4");
    expect(escape_label, "\x1b\n\"\\ \xff\xc3\xa4", 200, "\\\\x1b\\n\\\"\\\\ \\\\xff\\\\xc3\\\\xa4");
    expect(escape_json, "", 200, "\"\"");
}

static void test_text_is_cut_between_characters(void **state)
{
    char array[17];
    (void)state;
    expect(escape_text, "0123456789abcdef", 16, "0123456789abcdef");
    expect(escape_text, "0123456789abcdefg", 16, "0123456789abc...");
    expect(escape_text, "0123456789ab\xe2\x82\xac..", 16, "0123456789ab...");
    expect(escape_json, "0123456789\x01z", 16, "\"0123456789...\"");
    expect(escape_html, "0123456789&&", 16, "0123456789...");
    assert_string_equal(escape_text_into(array, sizeof array, bytes_str("\n123456789abcdef")), "\\n123456789ab...");
}

static void test_every_limit_holds_and_leaves_printable_text(void **state)
{
    escape_fn *const kinds[] = {escape_text, escape_html, escape_label, escape_quoted, escape_json};
    struct buffer text = {0};
    (void)state;
    while (text.len < 4096) {
        buffer_append(&text, hostile, sizeof hostile); /* with its NUL */
    }
    for (size_t kind = 0; kind < sizeof kinds / sizeof kinds[0]; kind++) {
        for (size_t limit = ESCAPE_MIN; limit < 200; limit++) {
            struct buffer out = {0};
            kinds[kind](&out, buffer_bytes(&text), limit);
            assert_in_range(out.len, 3, limit + (kind >= 3 ? 2 : 0));
            for (size_t at = 0, len = 0; at < out.len; at += len) {
                uint32_t rune = 0;
                len = gotext_decode_rune(bytes_skip(buffer_bytes(&out), at), &rune);
                assert_true(len > 0 && gotext_is_print(rune));
            }
            buffer_free(&out);
        }
    }
    buffer_free(&text);
}

static void expect_distinct_labels(const char *a, const char *b)
{
    struct buffer first = {0}, second = {0};
    escape_label(&first, bytes_str(a), ESCAPE_MIN);
    escape_label(&second, bytes_str(b), ESCAPE_MIN);
    assert_false(bytes_equal(buffer_bytes(&first), buffer_bytes(&second)));
    buffer_free(&first);
    buffer_free(&second);
}

static void test_distinct_texts_are_distinct_labels(void **state)
{
    (void)state;
    expect_distinct_labels("\xff", "\\xff");
    expect_distinct_labels("/a/long/common/prefix/1", "/a/long/common/prefix/2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_kind_escapes_hostile_text),
        cmocka_unit_test(test_text_is_cut_between_characters),
        cmocka_unit_test(test_every_limit_holds_and_leaves_printable_text),
        cmocka_unit_test(test_distinct_texts_are_distinct_labels),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
