/* A turn that is late does less, and the next ones do the rest. */
#include "tests/support/core_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { PUTS = 200 };

static bool always(struct core_env *env)
{
    (void)env;
    return true;
}

/* Of puts that are committed together: how many a turn answers at most. */
static unsigned most_in_a_turn(bool (*late)(struct core_env *env))
{
    static struct bed_request requests[PUTS];
    struct core_fixture bed = {0};
    unsigned most = 0, answered = 0;
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    bed.env.late = late;
    for (unsigned i = 0; i < PUTS; i++) {
        char value[16];
        snprintf(value, sizeof value, "%u", i);
        assert_int_equal(core_fixture_put(&bed, &requests[i], "k", value, 0), 0);
    }
    for (bool more = true; more;) {
        unsigned before = answered;
        more = core_fixture_turn(&bed);
        for (; answered < PUTS && requests[answered].ended == 1; answered++) {
            assert_int_equal(requests[answered].error, 0);
        }
        most = answered - before > most ? answered - before : most;
    }
    assert_int_equal(answered, PUTS);
    assert_string_equal(core_fixture_value(&bed, "k"), "199");
    core_fixture_close(&bed);
    return most;
}

static void test_a_late_turn_applies_few_entries(void **state)
{
    (void)state;
    assert_int_equal(most_in_a_turn(NULL), PUTS);
    assert_in_range(most_in_a_turn(always), 8, 16);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_late_turn_applies_few_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
