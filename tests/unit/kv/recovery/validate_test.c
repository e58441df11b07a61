/* A snapshot that passes validation must not fail an assertion later. */
#include "base/error.h"
#include "kv/mvcc/row.h"
#include "kv/recovery/validate.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static int validate(enum backend_table table, struct bytes key, const char *value)
{
    struct kv_validation *validation = kv_validation_new();
    int error = kv_validation_row(validation, table, key, bytes_str(value));
    kv_validation_free(validation);
    return error;
}

static void test_a_record_must_start_with_its_key(void **state)
{
    (void)state;
    uint8_t name[32];
    struct bytes key = bytes_of(name, row_revision_put(name, (struct revision){.main = 2}, false));
    assert_int_equal(validate(BACKEND_KEY, key, "\x0a\x01k\x10\x02\x18\x02\x20\x01"), 0);
    assert_int_equal(validate(BACKEND_KEY, key, "\x10\x02\x0a\x01k\x18\x02\x20\x01"), ERR_CORRUPT_DATA);
    assert_int_equal(validate(BACKEND_KEY, key, "\x0a\x01k\x10\x02\x18\x02\x20\x01\x0a\x01j"), ERR_CORRUPT_DATA);
}

static void test_the_storage_version_must_be_a_version(void **state)
{
    (void)state;
    assert_int_equal(validate(BACKEND_META, bytes_str("storageVersion"), "3.6.0"), 0);
    assert_int_equal(validate(BACKEND_META, bytes_str("storageVersion"), "new"), ERR_CORRUPT_DATA);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_record_must_start_with_its_key),
        cmocka_unit_test(test_the_storage_version_must_be_a_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
