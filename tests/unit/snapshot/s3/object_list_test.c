#include "snapshot/s3/object_list.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ITEM(key) "<Contents><Key>" key "</Key><Size>7</Size></Contents>"
#define TRUNCATED "<IsTruncated>true</IsTruncated>"
#define TOKEN(text) "<NextContinuationToken>" text "</NextContinuationToken>"

static void add_size(void *owner, const char *key, uint64_t size, const char *etag)
{
    (void)key, (void)etag;
    *(uint64_t *)owner += size;
}

static void test_pages_follow_tokens_and_markers(void **state)
{
    (void)state;
    struct object_cursor c = {0};
    uint64_t total = 0;
    assert_null(object_list_page(bytes_str(TRUNCATED TOKEN("t&#x3D;&#61;") ITEM("a")), &c, add_size, &total));
    assert_true(c.more && !c.is_marker);
    assert_string_equal(c.next, "t==");
    assert_null(object_list_page(bytes_str(TRUNCATED TOKEN("empty page")), &c, add_size, &total));
    assert_true(c.more);
    assert_null(object_list_page(bytes_str(TRUNCATED ITEM("b") ITEM("c")), &c, add_size, &total));
    assert_true(c.more && c.is_marker);
    assert_string_equal(c.next, "c");
    assert_null(object_list_page(bytes_str("<IsTruncated>false</IsTruncated>" ITEM("d")), &c, add_size, &total));
    assert_false(c.more);
    assert_int_equal(total, 4 * 7);
}

static void test_an_incomplete_listing_is_an_error(void **state)
{
    static const struct {
        struct object_cursor cursor;
        const char *xml, *says;
    } cases[] = {
        {{0}, TRUNCATED, "where to continue"},
        {{0}, "<Contents><Key>a</Key></Contents>", "Key or Size"},
        {{0}, "<Contents><Size>1</Size></Contents>", "Key or Size"},
        {{0}, "<Contents><Key>a</Key><Size>-1</Size></Contents>", "Key or Size"},
        {{.more = true, .next = "t"}, TRUNCATED TOKEN("t") ITEM("a"), "same page"},
        {{.more = true, .is_marker = true, .next = "b"}, TRUNCATED ITEM("a") ITEM("b"), "nor markers"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct object_cursor cursor = cases[i].cursor;
        uint64_t total = 0;
        const char *error = object_list_page(bytes_str(cases[i].xml), &cursor, add_size, &total);
        if (error == NULL || strstr(error, cases[i].says) == NULL) {
            fail_msg("%s: %s", cases[i].xml, error == NULL ? "accepted" : error);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pages_follow_tokens_and_markers),
        cmocka_unit_test(test_an_incomplete_listing_is_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
