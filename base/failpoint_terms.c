/* Parses and evaluates gofail's terms. */
#include "base/failpoint_terms.h"

#include "base/text/gotext.h"
#include <stdlib.h>

#define DIGITS "0123456789"

struct parser {
    struct arena *arena;
    const char *at;
};

static bool skip(struct parser *p, const char *word)
{
    size_t len = strlen(word);
    bool found = strncmp(p->at, word, len) == 0;
    p->at += found ? len : 0;
    return found;
}

static const char *take(struct parser *p, size_t len)
{
    p->at += len;
    return arena_printf(p->arena, "%.*s", (int)len, p->at - len);
}

static const char *expected(const struct parser *p, const char *what)
{
    return arena_printf(p->arena, "expected %s at %s", what, gotext_quoted(p->arena, p->at));
}

static const char *parse_count(struct parser *p, struct failpoint_term *term)
{
    size_t len = strspn(p->at, DIGITS);
    if (len == 0 || p->at[len] != '*') {
        return NULL;
    }
    const char *number = take(p, len);
    p->at++;
    return gotext_int(p->arena, number, 10, 64, &term->left);
}

static const char *parse_percent(struct parser *p, struct failpoint_term *term)
{
    size_t len = strspn(p->at, DIGITS);
    if (len > 0 && p->at[len] == '.') {
        len += 1 + strspn(p->at + len + 1, DIGITS);
    }
    if (len == 0 || p->at[len] != '%') {
        return NULL;
    }
    term->probability = strtod(take(p, len), NULL) / 100;
    p->at++;
    return term->probability <= 1 ? NULL : "a probability must not exceed 100%";
}

static const char *parse_limits(struct parser *p, struct failpoint_term *term)
{
    const char *error = parse_count(p, term);
    term->count_first = term->left >= 0;
    error = error != NULL ? error : parse_percent(p, term);
    return error != NULL || term->count_first ? error : parse_count(p, term);
}

static const char *parse_action(struct parser *p, struct failpoint_term *term)
{
    static const char *const names[] = {[FAILPOINT_OFF] = "off",
                                        [FAILPOINT_RETURN] = "return",
                                        [FAILPOINT_SLEEP] = "sleep",
                                        [FAILPOINT_PANIC] = "panic",
                                        [FAILPOINT_PRINT] = "print"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (skip(p, names[i])) {
            term->action = (enum failpoint_action)i;
            return NULL;
        }
    }
    return expected(p, "off, return, sleep, panic or print");
}

static const char *parse_value(struct parser *p, struct failpoint_term *term, bool *quoted)
{
    if (!skip(p, "(")) {
        return NULL;
    }
    *quoted = skip(p, "\"");
    if (*quoted) {
        term->value = take(p, strcspn(p->at, "\"\\\n"));
        return skip(p, "\")") ? NULL : expected(p, "a closing quote and parenthesis");
    }
    if (skip(p, "true")) {
        term->value = "true";
    } else if (skip(p, "false")) {
        term->value = "false";
    } else {
        size_t sign = *p->at == '-', digits = strspn(p->at + sign, DIGITS);
        term->value = take(p, digits == 0 ? 0 : sign + digits);
    }
    return skip(p, ")") ? NULL : expected(p, "an integer, a boolean or a quoted string, and a closing parenthesis");
}

static const char *parse_sleep(struct arena *arena, struct failpoint_term *term, bool quoted)
{
    const char *duration = quoted ? term->value : arena_printf(arena, "%sms", term->value);
    if (gotext_duration(arena, duration, &term->sleep_ns) != NULL || term->sleep_ns < 0) {
        return "sleep needs milliseconds or a quoted duration, such as sleep(100) or sleep(\"1.5s\")";
    }
    return NULL;
}

static const char *parse_term(struct parser *p, struct failpoint_term *term)
{
    bool quoted = false;
    *term = (struct failpoint_term){.value = "", .left = -1, .probability = 1};
    const char *error = parse_limits(p, term);
    error = error != NULL ? error : parse_action(p, term);
    error = error != NULL ? error : parse_value(p, term, &quoted);
    return error != NULL || term->action != FAILPOINT_SLEEP ? error : parse_sleep(p->arena, term, quoted);
}

const char *failpoint_terms_parse(struct arena *arena, const char *text, struct failpoint_term **out)
{
    struct parser p = {.arena = arena, .at = text};
    do {
        *out = arena_alloc(arena, sizeof **out);
        const char *error = parse_term(&p, *out);
        if (error != NULL) {
            return error;
        }
        out = &(*out)->next;
    } while (skip(&p, "->"));
    return *p.at == '\0' ? NULL : expected(&p, "\"->\" or the end");
}

const struct failpoint_term *failpoint_terms_choose(struct failpoint_term *terms, struct random *random)
{
    for (struct failpoint_term *term = terms; term != NULL; term = term->next) {
        if (term->left == 0) {
            continue;
        }
        bool chosen = random_unit(random) < term->probability;
        if (term->left > 0 && (chosen || term->count_first)) {
            term->left--;
        }
        if (chosen) {
            return term;
        }
    }
    return NULL;
}

const char *failpoint_assignments_parse(struct arena *arena, const char *text, struct failpoint_assignment **out)
{
    struct parser p = {.arena = arena, .at = text};
    *out = NULL;
    while (*p.at != '\0') {
        if (skip(&p, ";")) {
            continue;
        }
        size_t name_len = strcspn(p.at, "=;");
        if (p.at[name_len] != '=') {
            return expected(&p, "NAME=TERMS");
        }
        *out = arena_zalloc(arena, sizeof **out);
        (*out)->name = take(&p, name_len);
        p.at++;
        (*out)->terms = take(&p, strcspn(p.at, ";"));
        out = &(*out)->next;
    }
    return NULL;
}
