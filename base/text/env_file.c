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

bool env_file_next(struct arena *arena, const char **text, struct env_assignment *out)
{
    const char *at = *text;
    for (at += strspn(at, BLANKS LINE_ENDS); *at != '\0'; at += strspn(at, BLANKS LINE_ENDS)) {
        const char *name = at;
        /* As in systemd 254 and later, a backslash does not continue a comment. */
        at += 1 + strcspn(at + 1, is_any(*at, "#;") ? LINE_ENDS : "=" LINE_ENDS);
        if (*at == '=') {
            const char *end = at;
            while (is_any(end[-1], BLANKS)) {
                end--;
            }
            out->name = arena_printf(arena, "%.*s", (int)(end - name), name);
            *text = take_value(arena, at + 1, &out->value);
            return true;
        }
    }
    return false;
}
