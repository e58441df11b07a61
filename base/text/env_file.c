/* Parses systemd's environment files. */
#include "base/text/env_file.h"

#define BLANKS " \t"
#define LINE_ENDS "\r\n"

static bool is_any(char c, const char *characters)
{
    return c != '\0' && strchr(characters, c) != NULL;
}

/* A quote that is never closed runs to the end of the file. */
static const char *take_quoted(const char *at, struct buffer *value)
{
    const char quote = *at++;
    while (*at != '\0' && *at != quote) {
        const bool escapes = quote == '"' && *at == '\\';
        if (escapes && (at[1] == '\n' || at[1] == '\0')) {
            at += strnlen(at, 2);
        } else {
            at += escapes && is_any(at[1], "\"\\`$");
            buffer_append(value, at++, 1);
        }
    }
    return at + (*at == quote);
}

/* Quotes and "#" are ordinary characters here. */
static const char *take_unquoted(const char *at, struct buffer *value)
{
    size_t trimmed_len = value->len;
    while (*at != '\0' && !is_any(*at, LINE_ENDS)) {
        const bool escaped = *at == '\\';
        at += escaped;
        if (*at != '\0' && !is_any(*at, LINE_ENDS)) {
            buffer_append(value, at, 1);
        }
        trimmed_len = escaped || !is_any(*at, BLANKS) ? value->len : trimmed_len;
        at += *at != '\0';
    }
    value->len = trimmed_len;
    return at;
}

static const char *take_value(struct arena *arena, const char *at, const char **out)
{
    struct buffer value = {0};
    for (at += strspn(at, BLANKS); is_any(*at, "'\""); at += strspn(at, BLANKS)) {
        at = take_quoted(at, &value);
    }
    at = take_unquoted(at, &value);
    buffer_append(&value, "", 1);
    *out = (const char *)arena_copy(arena, buffer_bytes(&value)).data;
    buffer_free(&value);
    return at;
}

/* Before systemd 254, a backslash in a comment escapes the next character, which can be the end of the line. */
static const char *skip_comment(const char *at, bool as_before_254)
{
    while (*at != '\0' && !is_any(*at, LINE_ENDS)) {
        if (as_before_254 && *at == '\\' && at[1] != '\0') {
            at++;
        }
        at++;
    }
    return at;
}

static const char *end_of_name(const char *name)
{
    return name + 1 + strcspn(name + 1, "=" LINE_ENDS);
}

/* Returns where the next assignment starts, or NULL. */
static const char *find_assignment(const char *at, bool as_before_254)
{
    for (at += strspn(at, BLANKS LINE_ENDS); *at != '\0'; at += strspn(at, BLANKS LINE_ENDS)) {
        if (is_any(*at, "#;")) {
            at = skip_comment(at, as_before_254);
        } else if (*end_of_name(at) == '=') {
            return at;
        } else {
            at = end_of_name(at);
        }
    }
    return NULL;
}

bool env_file_next(struct arena *arena, const char **text, struct env_assignment *out)
{
    const char *name = find_assignment(*text, false);
    if (name == NULL) {
        return false;
    }
    const char *equals = end_of_name(name), *end = equals;
    while (is_any(end[-1], BLANKS)) {
        end--;
    }
    out->name = arena_printf(arena, "%.*s", (int)(end - name), name);
    *text = take_value(arena, equals + 1, &out->value);
    return true;
}

static size_t line_number(const char *text, const char *at)
{
    size_t line = 1;
    for (; text < at; text++) {
        line += *text == '\n';
    }
    return line;
}

const char *env_file_check(struct arena *arena, const char *path, const char *text)
{
    const char *at = text, *value;
    for (const char *name; (name = find_assignment(at, false)) != NULL;) {
        if (name != find_assignment(at, true)) {
            return arena_printf(arena,
                                "%s: line %zu follows a comment that ends with a backslash, so systemd ignores it "
                                "before version 254 and applies it since. Remove the backslash. If the line is not "
                                "meant to apply, start it with #",
                                path, line_number(text, name));
        }
        at = take_value(arena, end_of_name(name) + 1, &value);
    }
    return NULL;
}
