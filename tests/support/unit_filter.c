/* Linked into every unit test program: the variable CASE selects the cases whose names contain it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

/* cmocka.h needs the headers above. */
#include <cmocka.h>

static __attribute__((constructor)) void select_cases(void)
{
    static char pattern[256];
    const char *name = getenv("CASE");
    if (name != NULL) {
        snprintf(pattern, sizeof pattern, "*%s*", name);
        cmocka_set_test_filter(pattern);
    }
}
