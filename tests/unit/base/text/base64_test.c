#include "base/text/base64.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
/* cmocka wants the four above first */
#include <cmocka.h>

/* What comes out, or NULL if the text is refused. */
static const char *decoded(const char *text, enum base64_signs signs, bool padded)
{
    static uint8_t data[64];
    size_t len = strlen(text);
    memcpy(data, text, len);
    if (!base64_decode(data, &len, signs, padded)) {
        return NULL;
    }
    data[len] = '\0';
    return (const char *)data;
}

static void test_whole_groups(void **state)
{
    (void)state;
    assert_string_equal(decoded("", BASE64_STANDARD, true), "");
    assert_string_equal(decoded("Zg==", BASE64_STANDARD, true), "f");
    assert_string_equal(decoded("Zm8=", BASE64_STANDARD, true), "fo");
    assert_string_equal(decoded("Zm9v", BASE64_STANDARD, true), "foo");
    assert_string_equal(decoded("Zm9vYg==", BASE64_STANDARD, true), "foob");
    assert_string_equal(decoded("Zh==", BASE64_STANDARD, true), "f"); /* four bits too many */
}

static void test_line_ends_are_skipped_wherever_they_are(void **state)
{
    (void)state;
    assert_string_equal(decoded("Zm\r\n9vYg=\n=\n", BASE64_STANDARD, true), "foob");
    assert_string_equal(decoded("Zg\n", BASE64_URL, false), "f");
}

static void test_padding_that_is_missing_or_too_much(void **state)
{
    (void)state;
    static const char *const wrong[] = {"Zg", "Zg=", "Zg===", "Z===", "Z", "Zg==Zg==", "Zm9v====", "=", "Z=g="};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_null(decoded(wrong[i], BASE64_STANDARD, true));
    }
    assert_string_equal(decoded("Zg", BASE64_STANDARD, false), "f");
    assert_null(decoded("Zg==", BASE64_STANDARD, false));
}

static void test_each_alphabet_has_two_signs_of_its_own(void **state)
{
    (void)state;
    assert_string_equal(decoded("+/+/", BASE64_STANDARD, true), "\xfb\xff\xbf");
    assert_string_equal(decoded("-_-_", BASE64_URL, true), "\xfb\xff\xbf");
    assert_null(decoded("-_-_", BASE64_STANDARD, true));
    assert_null(decoded("+/+/", BASE64_URL, true));
    assert_null(decoded("Zm 9v", BASE64_STANDARD, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_whole_groups),
        cmocka_unit_test(test_line_ends_are_skipped_wherever_they_are),
        cmocka_unit_test(test_padding_that_is_missing_or_too_much),
        cmocka_unit_test(test_each_alphabet_has_two_signs_of_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
