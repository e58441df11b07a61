#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct observed {
    char text[512];
};

static void collect(void *arg, const struct kv_change *change)
{
    struct observed *observed = arg;
    size_t len = strlen(observed->text);
    snprintf(observed->text + len, sizeof observed->text - len, "%.*s@%d%s ", (int)change->key.len,
             (const char *)change->key.data, (int)change->revision,
             change->version == 0   ? "-"
             : change->version == 1 ? "+"
                                    : "");
}

static const char *changes(struct kv *kv, const char *key, const char *end, size_t budget)
{
    static struct observed observed;
    struct kv_changes walk;
    observed.text[0] = '\0';
    kv_changes_begin(&walk, bytes_str(key), bytes_str(end));
    walk.each = collect;
    walk.arg = &observed;
    while (!kv_changes_step(kv, &walk, budget)) {
    }
    kv_changes_end(&walk);
    return observed.text;
}

static void test_changes_of_keys_newest_first_whatever_the_budget(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "a", "1", 0);
    kv_fixture_put(&bed, "b", "1", 0);
    kv_fixture_put(&bed, "a", "2", 0);
    kv_fixture_delete(&bed, "a", kv_fixture_bytes(""));
    kv_fixture_put(&bed, "a", "3", 0);
    kv_fixture_put(&bed, "c", "1", 0);
    for (size_t budget = 1; budget < 9; budget++) {
        assert_string_equal(changes(bed.kv, "a", "", budget), "a@6+ a@5- a@4 a@2+ ");
        assert_string_equal(changes(bed.kv, "a", "c", budget), "a@6+ a@5- a@4 a@2+ b@3+ ");
        assert_string_equal(changes(bed.kv, "x", "", budget), "");
        assert_string_equal(changes(bed.kv, "x", "y", budget), "");
    }
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_changes_of_keys_newest_first_whatever_the_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
