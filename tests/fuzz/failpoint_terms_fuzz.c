/* Any text is refused, or gives terms whose limits and durations are in range. */
#include "base/check.h"
#include "base/failpoint_terms.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_terms(struct arena *arena, const char *text)
{
    struct failpoint_term *terms;
    struct random random;
    if (failpoint_terms_parse(arena, text, &terms) != NULL) {
        return;
    }
    random_seed(&random, 1);
    for (const struct failpoint_term *term = terms; term != NULL; term = term->next) {
        (void)failpoint_terms_choose(terms, &random);
        CHECK(term->left >= -1 && term->probability >= 0 && term->probability <= 1);
        CHECK(term->action == FAILPOINT_SLEEP ? term->sleep_ns >= 0 : term->sleep_ns == 0);
        CHECK(strstr(text, term->value) != NULL);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct failpoint_assignment *all;
    const char *text = arena_printf(&arena, "%.*s", (int)size, size == 0 ? "" : (const char *)data);
    check_terms(&arena, text);
    if (failpoint_assignments_parse(&arena, text, &all) == NULL) {
        for (const struct failpoint_assignment *each = all; each != NULL; each = each->next) {
            check_terms(&arena, each->terms);
        }
    }
    arena_free(&arena);
    return 0;
}
