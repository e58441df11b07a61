/* Elements of XML answers, whole and broken. */
#include "snapshot/s3/object_xml.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static void expect_text(const char *xml, const char *name, const char *wanted, bool whole)
{
    char out[16];
    assert_int_equal(object_xml_text(bytes_str(xml), name, out, sizeof out), whole);
    assert_string_equal(out, wanted);
}

static void test_text_of_an_element(void **state)
{
    (void)state;
    expect_text("<?xml version=\"1.0\"?>\n<Error><Code>SlowDown</Code></Error>", "Code", "SlowDown", true);
    expect_text("<A><CodeName>no</CodeName><Code x=\"1\">yes</Code ></A>", "Code", "yes", true);
    expect_text("<Key>a&amp;b&lt;&gt;&quot;&apos;&#39;</Key>", "Key", "a&b<>\"''", true);
    expect_text("<ETag>&quot;abc&quot;</ETag>", "ETag", "\"abc\"", true);
    expect_text("<Key/><Key>a</Key>", "Key", "", true);
    expect_text("<Key></Key>", "Key", "", true);
    expect_text("<Key>&unknown;</Key>", "Key", "&unknown;", true);
}

static void test_what_is_missing_or_broken_has_no_text(void **state)
{
    (void)state;
    expect_text("", "Code", "", false);
    expect_text("no xml at all", "Code", "", false);
    expect_text("<Code>without an end", "Code", "", false);
    expect_text("<Code", "Code", "", false);
    expect_text("<Code>0123456789abcdef</Code>", "Code", "0123456789abcde", false);
}

static void test_elements_one_after_another(void **state)
{
    (void)state;
    struct bytes rest = bytes_str("<L><I><K>1</K></I>\n<I/><I><K>3</K></I><J><K>4</K></J></L>"), item;
    char key[8];
    assert_true(object_xml_next(&rest, "I", &item));
    assert_true(object_xml_text(item, "K", key, sizeof key));
    assert_string_equal(key, "1");
    assert_true(object_xml_next(&rest, "I", &item));
    assert_int_equal(item.len, 0);
    assert_true(object_xml_next(&rest, "I", &item));
    assert_true(object_xml_text(item, "K", key, sizeof key));
    assert_string_equal(key, "3");
    assert_false(object_xml_next(&rest, "I", &item));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_text_of_an_element),
        cmocka_unit_test(test_what_is_missing_or_broken_has_no_text),
        cmocka_unit_test(test_elements_one_after_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
