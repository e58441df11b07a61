/* gofail's terms: what is accepted, what is refused, and which term runs at each hit. */
#include "base/failpoint_terms.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct arena arena;

static int free_arena(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static struct failpoint_term *parsed(const char *text)
{
    struct failpoint_term *terms;
    const char *error = failpoint_terms_parse(&arena, text, &terms);
    if (error != NULL) {
        fail_msg("%s: %s", text, error);
    }
    return terms;
}

static void test_actions_and_values(void **state)
{
    static const struct {
        const char *text;
        enum failpoint_action action;
        const char *value;
        int64_t sleep_ns;
    } cases[] = {
        {"off", FAILPOINT_OFF, "", 0},
        {"panic", FAILPOINT_PANIC, "", 0},
        {"print", FAILPOINT_PRINT, "", 0},
        {"return", FAILPOINT_RETURN, "", 0},
        {"return()", FAILPOINT_RETURN, "", 0},
        {"return(-12)", FAILPOINT_RETURN, "-12", 0},
        {"return(true)", FAILPOINT_RETURN, "true", 0},
        {"return(\"no space -> (full)\")", FAILPOINT_RETURN, "no space -> (full)", 0},
        {"sleep(250)", FAILPOINT_SLEEP, "250", 250000000},
        {"sleep(\"1m0.5s\")", FAILPOINT_SLEEP, "1m0.5s", 60500000000},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct failpoint_term *term = parsed(cases[i].text);
        assert_int_equal(term->action, cases[i].action);
        assert_string_equal(term->value, cases[i].value);
        assert_int_equal(term->sleep_ns, cases[i].sleep_ns);
        assert_null(term->next);
    }
}

static void test_invalid_terms_are_refused(void **state)
{
    static const char *const cases[] = {
        "",
        "exit",
        "break",
        "panics",
        "panic->",
        "->panic",
        "panic off",
        "3*",
        "3panic",
        "-1*panic",
        "2*2*panic",
        "101%panic",
        "1.5*panic",
        "99999999999999999999*panic",
        "return(",
        "return(-)",
        "return(x)",
        "return(\"a)",
        "return(\"a\\n\")",
        "sleep",
        "sleep()",
        "sleep(-1)",
        "sleep(true)",
        "sleep(\"5\")",
        "sleep(99999999999999999)",
    };
    struct failpoint_term *terms;
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if (failpoint_terms_parse(&arena, cases[i], &terms) == NULL) {
            fail_msg("accepted: %s", cases[i]);
        }
    }
    assert_string_equal(failpoint_terms_parse(&arena, "2*off->exit", &terms),
                        "expected off, return, sleep, panic or print at \"exit\"");
}

static void test_a_term_runs_until_its_count_is_used_up(void **state)
{
    static const enum failpoint_action expected[] = {FAILPOINT_OFF, FAILPOINT_OFF, FAILPOINT_PANIC};
    struct failpoint_term *terms = parsed("2*off->0*print->1*panic");
    struct random random;
    (void)state;
    random_seed(&random, 1);
    for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++) {
        assert_int_equal(failpoint_terms_choose(terms, &random)->action, expected[i]);
    }
    assert_null(failpoint_terms_choose(terms, &random));
}

static unsigned runs_in_10000_hits(const char *text)
{
    struct failpoint_term *terms = parsed(text);
    struct random random;
    unsigned runs = 0;
    random_seed(&random, 1);
    for (int i = 0; i < 10000; i++) {
        runs += failpoint_terms_choose(terms, &random) != NULL;
    }
    return runs;
}

static void test_probabilities(void **state)
{
    (void)state;
    assert_int_equal(runs_in_10000_hits("0.0%panic"), 0);
    assert_int_equal(runs_in_10000_hits("100%panic"), 10000);
    assert_in_range(runs_in_10000_hits("12.5%panic"), 1100, 1400);
    assert_int_equal(runs_in_10000_hits("50.0%1000*panic"), 1000);
    assert_in_range(runs_in_10000_hits("1000*50.0%panic"), 400, 600);
}

static void test_assignments(void **state)
{
    struct failpoint_assignment *all;
    (void)state;
    assert_null(failpoint_assignments_parse(&arena, ";a=panic;;b=sleep(\"1s\");", &all));
    assert_string_equal(all->name, "a");
    assert_string_equal(all->terms, "panic");
    assert_string_equal(all->next->name, "b");
    assert_string_equal(all->next->terms, "sleep(\"1s\")");
    assert_null(all->next->next);
    assert_null(failpoint_assignments_parse(&arena, "", &all));
    assert_null(all);
    assert_string_equal(failpoint_assignments_parse(&arena, "a=off;b;c=off", &all),
                        "expected NAME=TERMS at \"b;c=off\"");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_actions_and_values),
        cmocka_unit_test(test_invalid_terms_are_refused),
        cmocka_unit_test(test_a_term_runs_until_its_count_is_used_up),
        cmocka_unit_test(test_probabilities),
        cmocka_unit_test(test_assignments),
    };
    return cmocka_run_group_tests(tests, NULL, free_arena);
}
