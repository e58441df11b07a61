/* Iterates over JSON objects and arrays, and decodes JSON strings. */
#include "base/text/json_field.h"

#include "base/text/gotext.h"
#include "base/text/json_scan.h"
#include "base/text/json_value.h"

#define SPACE " \t\r\n"

static struct bytes skip(struct bytes text, const char *characters)
{
    while (text.len > 0 && text.data[0] != '\0' && strchr(characters, text.data[0]) != NULL) {
        text = bytes_skip(text, 1);
    }
    return text;
}

/* Returns the next value and advances *text past it; len 0 if there is none. */
static struct bytes take_value(struct bytes *text, struct arena *arena)
{
    size_t len = 0;
    const char *reason = NULL;
    struct bytes rest = *text;
    if (json_scan(rest, arena, &len, &reason) != 0) {
        len = 0;
    }
    *text = bytes_skip(rest, len);
    return bytes_of(rest.data, len);
}

bool json_open(struct json_reader *reader, struct bytes text, char bracket, struct arena *arena)
{
    text = skip(text, SPACE);
    struct bytes value = take_value(&text, arena);
    bool valid = value.len >= 2 && value.data[0] == (uint8_t)bracket && skip(text, SPACE).len == 0;
    *reader = (struct json_reader){
        .rest = valid ? bytes_skip(value, 1) : (struct bytes){0}, .arena = arena, .object = bracket == '{'};
    return valid;
}

/* The text is valid, so the separators need no checks. */
static struct bytes take_token(struct json_reader *reader)
{
    reader->rest = skip(reader->rest, SPACE ",:");
    return reader->rest.len <= 1 ? (struct bytes){0} : take_value(&reader->rest, reader->arena);
}

bool json_next(struct json_reader *reader, const char **name, struct bytes *value)
{
    const char *key = reader->object ? json_string(take_token(reader), reader->arena) : NULL;
    if (name != NULL) {
        *name = key != NULL ? key : "";
    }
    *value = take_token(reader);
    return value->len > 0;
}

char *json_string(struct bytes value, struct arena *arena)
{
    struct buffer raw = {0}, text = {0};
    if (value.len < 2 || value.data[0] != '"') {
        return NULL;
    }
    json_value_string(value, &raw, NULL);
    for (size_t i = 0, len; i<raw.len; i += len> 0 ? len : 1) {
        uint32_t rune;
        len = gotext_decode_rune(bytes_skip(buffer_bytes(&raw), i), &rune);
        buffer_append(&text, len > 0 ? raw.data + i : (const uint8_t *)"\xef\xbf\xbd", len > 0 ? len : 3);
    }
    buffer_append(&text, "", 1);
    char *out =
        strlen((const char *)text.data) + 1 == text.len ? arena_printf(arena, "%s", (const char *)text.data) : NULL;
    buffer_free(&raw);
    buffer_free(&text);
    return out;
}

bool json_is(struct bytes value, const char *literal)
{
    return bytes_equal(value, bytes_str(literal));
}

struct bytes json_field(struct bytes object, const char *name, struct arena *arena)
{
    struct json_reader reader;
    struct bytes found = {0}, value;
    const char *key;
    json_open(&reader, object, '{', arena);
    while (json_next(&reader, &key, &value)) {
        found = strcmp(key, name) == 0 ? value : found;
    }
    return found;
}

char *json_field_string(struct bytes object, const char *name, struct arena *arena)
{
    return json_string(json_field(object, name, arena), arena);
}

int64_t json_field_integer(struct bytes object, const char *name, struct arena *arena)
{
    uint64_t number;
    struct bytes value = json_field(object, name, arena);
    return value.len > 0 && json_value_integer(value, true, 64, &number) ? (int64_t)number : 0;
}
