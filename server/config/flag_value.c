/* Parses a flag's value and stores it in the config. */
#include "base/text/gotext.h"
#include "server/config/flags.h"
#include "server/config/units.h"
#include <stdlib.h>

const char FLAG_UNSUPPORTED[] = "not supported by kedge yet";

/* A parsed value. The flag's type determines which field is valid. */
struct value {
    const char *text;
    bool truth;
    int64_t number;
    uint64_t natural;
    struct url_list urls;
    struct string_list strings;
};

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

struct string_list flags_sorted_strings(const char **items, size_t count)
{
    qsort(items, count, sizeof *items, compare_texts);
    size_t kept = 1;
    for (size_t i = 1; i < count; i++) {
        if (strcmp(items[i], items[kept - 1]) != 0) {
            items[kept++] = items[i];
        }
    }
    return (struct string_list){items, kept};
}

static void parse_strings(struct arena *arena, const char *text, struct string_list *out)
{
    size_t capacity = 1;
    for (const char *p = text; *p != '\0'; p++) {
        capacity += *p == ',';
    }
    out->items = arena_alloc(arena, capacity * sizeof *out->items);
    out->count = 0;
    for (const char *p = text;; p++) {
        size_t len = strcspn(p, ",");
        out->items[out->count++] = arena_printf(arena, "%.*s", (int)len, p);
        p += len;
        if (*p == '\0') {
            break;
        }
    }
    *out = flags_sorted_strings(out->items, out->count);
}

static const char *parse_origins(struct arena *arena, const char *text, struct string_list *out)
{
    struct url_list urls;
    if (*text == '\0' || strcmp(text, "*") == 0) {
        parse_strings(arena, "*", out);
        return NULL;
    }
    const char *error = url_list_parse(arena, text, &urls);
    if (error == NULL) {
        parse_strings(arena, url_list_text(arena, &urls), out);
    }
    return error;
}

static bool is_allowed(const char *allowed, const char *word, size_t len)
{
    for (const char *p = allowed; *p != '\0';) {
        size_t n = strcspn(p, "|");
        if (n == len && memcmp(p, word, len) == 0) {
            return true;
        }
        p += n + (p[n] == '|');
    }
    return false;
}

static const char *check_enums(struct arena *arena, const struct flag_info *flag, const char *text)
{
    for (const char *p = text;; p++) {
        size_t len = strcspn(p, ",");
        if (!is_allowed(flag->allowed, p, len)) {
            return arena_printf(arena, "invalid value %s",
                                gotext_quoted(arena, arena_printf(arena, "%.*s", (int)len, p)));
        }
        p += len;
        if (*p == '\0') {
            return NULL;
        }
    }
}

/* --- any flag ----------------------------------------------------------------------------------------------------- */

/* Reduces a number's error to the text of Go's flag package, and adds what was expected to "parse error". */
static const char *shorten(struct arena *arena, const char *error, const char *right)
{
    if (error == NULL) {
        return NULL;
    }
    return gotext_is_range_error(error) ? "value out of range" : arena_printf(arena, "parse error: expected %s", right);
}

static const char *wrong_choice(struct arena *arena, const char *allowed)
{
    char *choices = arena_printf(arena, "%s", allowed);
    for (char *bar; (bar = strchr(choices, '|')) != NULL;) {
        *bar = '/';
    }
    return arena_printf(arena, "invalid value: expected %s", choices);
}

/* Adds a hint for the common mistake "localhost:2379", because Go's error about path segments is confusing. */
static const char *parse_urls(struct arena *arena, const char *text, struct url_list *out)
{
    const char *error = *text == '\0' ? NULL : url_list_parse(arena, text, out);
    return error == NULL || strstr(text, "://") != NULL
               ? error
               : arena_printf(arena, "%s: a URL needs a scheme such as http://", error);
}

static const char *parse_integer(struct arena *arena, const struct flag_info *flag, const char *text, struct value *out)
{
    const char *converted = units_convert(arena, flag, text), *units = units_expected(flag);
    text = converted != NULL ? converted : text;
    if (flag->type == FLAG_INT) {
        return shorten(arena, gotext_int(arena, text, 0, 64, &out->number), units != NULL ? units : "an integer");
    }
    return shorten(arena, gotext_uint(arena, text, 0, 64, &out->natural),
                   units != NULL ? units : "a non-negative integer");
}

static const char *parse_value(struct arena *arena, const struct flag_info *flag, const char *text, struct value *out)
{
    *out = (struct value){.text = arena_printf(arena, "%s", text)};
    switch (flag->type) {
    case FLAG_BOOL:
        return shorten(arena, gotext_bool(arena, text, &out->truth), "true or false");
    case FLAG_INT:
    case FLAG_UINT:
        return parse_integer(arena, flag, text, out);
    case FLAG_UINT32:
        return gotext_uint(arena, text, 0, 32, &out->natural);
    case FLAG_DURATION:
        return shorten(arena, gotext_duration(arena, text, &out->number),
                       "a duration with a unit, such as 500ms or 1h30m");
    case FLAG_URLS:
        return parse_urls(arena, text, &out->urls);
    case FLAG_ORIGINS:
        return parse_origins(arena, text, &out->strings);
    case FLAG_STRINGS:
        parse_strings(arena, text, &out->strings);
        return NULL;
    case FLAG_ENUM:
        return is_allowed(flag->allowed, text, strlen(text)) ? NULL : wrong_choice(arena, flag->allowed);
    case FLAG_ENUMS:
        return *text == '\0' ? NULL : check_enums(arena, flag, text);
    case FLAG_GATES: /* flags_set merges these with the earlier gates */
    case FLAG_STRING:
    case FLAG_IGNORED:
        return NULL;
    }
    return NULL;
}

static void store_value(struct config *c, const struct flag_info *flag, const struct value *value)
{
    void *field = (char *)c + flag->field;
    switch (flag->type) {
    case FLAG_BOOL:
        *(bool *)field = value->truth;
        break;
    case FLAG_INT:
    case FLAG_DURATION:
        *(int64_t *)field = value->number;
        break;
    case FLAG_UINT:
    case FLAG_UINT32:
        *(uint64_t *)field = value->natural;
        break;
    case FLAG_URLS: /* an empty string, such as an unset shell variable, keeps the previous value */
        if (*value->text != '\0') {
            *(struct url_list *)field = value->urls;
        }
        break;
    case FLAG_ORIGINS:
    case FLAG_STRINGS:
        *(struct string_list *)field = value->strings;
        break;
    default:
        *(const char **)field = value->text;
        break;
    }
}

const char *flags_set(struct config *c, const struct flag_info *flag, const char *text)
{
    struct value value;
    if (flag->type == FLAG_GATES) {
        return gates_add(&c->arena, &c->gates, text);
    }
    const char *error = parse_value(&c->arena, flag, text, &value);
    if (error != NULL) {
        return error;
    }
    if (flag->field != FLAG_NO_FIELD) {
        store_value(c, flag, &value);
    }
    /* kubeadm always passes the default --snapshot-count, so that value does not count as the operator's choice. */
    c->etcd_log_retention |=
        (flag->field == offsetof(struct config, snapshot_count) && strcmp(text, flag->preset) != 0) ||
        flag->field == offsetof(struct config, snapshot_catchup_entries) ||
        flag->field == offsetof(struct config, max_wals);
    return NULL;
}

void flags_set_defaults(struct config *c, bool own)
{
    c->gates = (struct gates){0};
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag_info *flag = &flag_table[i];
        if (flag->state == FLAG_OWN && !own) {
            continue;
        }
        if (flag->type == FLAG_URLS && flag->field != FLAG_NO_FIELD) {
            *(struct url_list *)((char *)c + flag->field) = (struct url_list){0};
        }
        flags_set(c, flag, flag->preset);
    }
    c->etcd_log_retention = false;
}
