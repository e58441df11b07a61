#include "base/json_field.h"

#include "base/json_scan.h"
#include "base/json_value.h"

static struct bytes skip(struct bytes text, const char *characters)
{
    while (text.len > 0 && text.data[0] != '\0' && strchr(characters, text.data[0]) != NULL) {
        text = bytes_skip(text, 1);
    }
    return text;
}

/* Returns the next name or value and advances *text past it. */
static struct bytes take_value(struct bytes *text, struct arena *arena)
{
    size_t len = 0;
    const char *reason = NULL;
    struct bytes rest = skip(*text, " \t\r\n,:");
    if (json_scan(rest, arena, &len, &reason) != 0) {
        len = 0;
    }
    *text = bytes_skip(rest, len);
    return bytes_of(rest.data, len);
}

static char *string_of(struct bytes value, struct arena *arena)
{
    struct buffer text = {0};
    struct bytes escape;
    char *out = NULL;
    if (value.len >= 2 && value.data[0] == '"' && json_value_string(value, &text, &escape) == JSON_STRING_OK &&
        (text.len == 0 || memchr(text.data, '\0', text.len) == NULL)) {
        out = arena_printf(arena, "%.*s", (int)text.len, text.data == NULL ? "" : (const char *)text.data);
    }
    buffer_free(&text);
    return out;
}

struct bytes json_field(struct bytes object, const char *name, struct arena *arena)
{
    struct bytes rest = skip(object, " \t\r\n"), found = {0};
    rest = rest.len > 0 && rest.data[0] == '{' ? bytes_skip(rest, 1) : (struct bytes){0};
    while (rest.len > 0) {
        const char *key = string_of(take_value(&rest, arena), arena);
        struct bytes value = take_value(&rest, arena);
        if (value.len == 0) {
            break;
        }
        found = key != NULL && strcmp(key, name) == 0 ? value : found;
    }
    return found;
}

char *json_field_string(struct bytes object, const char *name, struct arena *arena)
{
    return string_of(json_field(object, name, arena), arena);
}
