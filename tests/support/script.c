/* Reads a script: its lines, words, values and messages. */
#include "tests/support/script.h"

#include <ctype.h>
#include <stdlib.h>

#define DEPTH_MAX 400

bool script_line(struct script *script, struct bytes *line)
{
    const struct bytes rest = script->rest;
    if (rest.len == 0) {
        return false;
    }
    const uint8_t *end = memchr(rest.data, '\n', rest.len);
    *line = bytes_of(rest.data, end == NULL ? rest.len : (size_t)(end - rest.data));
    script->rest = bytes_skip(rest, line->len + (end != NULL));
    return true;
}

struct bytes script_word(struct bytes *rest)
{
    while (rest->len > 0 && rest->data[0] == ' ') {
        *rest = bytes_skip(*rest, 1);
    }
    size_t len = 0;
    for (long depth = 0; len < rest->len && (depth > 0 || rest->data[len] != ' '); len++) {
        depth += (rest->data[len] == '{') - (rest->data[len] == '}');
    }
    const struct bytes word = bytes_of(rest->data, len);
    *rest = bytes_skip(*rest, len);
    return word;
}

/* The part before the first of these characters. */
static struct bytes before(struct bytes text, const char *characters)
{
    size_t len = 0;
    while (len < text.len && (text.data[len] == '\0' || strchr(characters, text.data[len]) == NULL)) {
        len++;
    }
    return bytes_of(text.data, len);
}

struct bytes script_name(struct bytes word, struct bytes *value)
{
    const struct bytes name = before(word, "=");
    *value = name.len == word.len ? (struct bytes){0} : bytes_skip(word, name.len + 1);
    return name;
}

bool script_is(struct bytes word, const char *text)
{
    return bytes_equal(word, bytes_str(text));
}

/* --- values ------------------------------------------------------------------------------------------------------- */

static void spend(struct script *script, size_t bytes)
{
    script->budget -= bytes < script->budget ? bytes : script->budget;
}

/* Takes a final "*N" off the text. */
static size_t repetitions(struct bytes *text)
{
    size_t at = text->len, count = 0;
    for (size_t unit = 1; at > 0 && isdigit(text->data[at - 1]) && unit <= 1000000; at--, unit *= 10) {
        count += unit * (size_t)(text->data[at - 1] - '0');
    }
    if (at == text->len || at == 0 || text->data[at - 1] != '*') {
        return 1;
    }
    text->len = at - 1;
    return count;
}

/* These two append what the start of the text stands for, and return its length. */
static size_t expand_escape(struct bytes text, struct buffer *out)
{
    const uint8_t kind = text.data[1];
    const bool hex = kind == 'x' && text.len >= 4;
    uint8_t byte = kind == '_' ? ' ' : kind == 'n' ? '\n' : kind == 'r' ? '\r' : kind;
    if (hex) {
        byte = (uint8_t)strtoul((const char[]){(char)text.data[2], (char)text.data[3], '\0'}, NULL, 16);
    }
    buffer_append(out, &byte, 1);
    return hex ? 4 : 2;
}

static size_t expand_variable(struct script *script, struct bytes text, struct buffer *out)
{
    struct bytes name = bytes_of(text.data + 1, 0);
    while (name.len + 1 < text.len && islower(name.data[name.len])) {
        name.len++;
    }
    if (script_is(name, "i")) {
        buffer_printf(out, "%llu", (unsigned long long)++script->counter);
    } else {
        script->vocabulary->variable(name, out);
    }
    return name.len + 1;
}

struct bytes script_value(struct script *script, struct bytes text)
{
    struct buffer once = {0};
    size_t count = repetitions(&text);
    while (text.len > 0) {
        size_t len = before(text, "\\$").len;
        if (len > 0 || text.len == 1) {
            len += len == 0;
            buffer_append(&once, text.data, len);
        } else {
            len = text.data[0] == '$' ? expand_variable(script, text, &once) : expand_escape(text, &once);
        }
        text = bytes_skip(text, len);
    }
    count = once.len == 0 ? 0 : count * once.len > script->budget ? 1 : count;
    const size_t len = count * once.len;
    uint8_t *all = arena_alloc(&script->arena, len + 1);
    for (size_t done = 0, more; done < len; done += more) {
        more = done == 0 ? once.len : done < len - done ? done : len - done;
        memcpy(all + done, done == 0 ? once.data : all, more);
    }
    all[len] = '\0';
    spend(script, len);
    buffer_free(&once);
    return bytes_of(all, len);
}

/* A sum such as "12+1" or "-3". The value is followed by a NUL. */
static uint64_t number_of(struct bytes value)
{
    char *end;
    const uint64_t first = strtoull((const char *)value.data, &end, 0);
    return first + strtoull(end, NULL, 0);
}

struct bytes script_option(struct script *script, struct bytes line, const char *name)
{
    const struct bytes wanted = bytes_str(name);
    if (line.len == 0 || memmem(line.data, line.len, wanted.data, wanted.len) == NULL) {
        return (struct bytes){0};
    }
    for (struct bytes word, value; (word = script_word(&line)).len > 0;) {
        if (bytes_equal(script_name(word, &value), wanted)) {
            return script_value(script, value.data == NULL ? bytes_str("1") : value);
        }
    }
    return (struct bytes){0};
}

uint64_t script_number(struct script *script, struct bytes line, const char *name, uint64_t otherwise)
{
    const struct bytes value = script_option(script, line, name);
    return value.data == NULL ? otherwise : number_of(value);
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

enum { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2 };

static void put_varint(struct buffer *out, uint64_t value)
{
    uint8_t encoded[10];
    buffer_append(out, encoded, varint_put(encoded, value));
}

static void put_bytes(struct buffer *out, const ProtobufCFieldDescriptor *field, struct bytes value)
{
    put_varint(out, field->id << 3 | WIRE_BYTES);
    put_varint(out, value.len);
    buffer_append(out, value.data, value.len);
}

static void put_scalar(struct buffer *out, const ProtobufCFieldDescriptor *field, struct bytes value)
{
    const ProtobufCEnumValue *named =
        field->type != PROTOBUF_C_TYPE_ENUM
            ? NULL
            : protobuf_c_enum_descriptor_get_value_by_name(field->descriptor, (const char *)value.data);
    if (field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES ||
        field->type == PROTOBUF_C_TYPE_MESSAGE) {
        put_bytes(out, field, value);
    } else if (field->type == PROTOBUF_C_TYPE_DOUBLE) {
        const double number = strtod((const char *)value.data, NULL);
        put_varint(out, field->id << 3 | WIRE_FIXED64);
        buffer_append(out, &number, sizeof number);
    } else if (field->type == PROTOBUF_C_TYPE_FIXED64) {
        put_varint(out, field->id << 3 | WIRE_FIXED64);
        put_le64(buffer_reserve(out, 8), number_of(value));
        out->len += 8;
    } else {
        put_varint(out, field->id << 3 | WIRE_VARINT);
        put_varint(out, named != NULL ? (uint64_t)named->value : number_of(value));
    }
}

static const ProtobufCFieldDescriptor *field_named(const ProtobufCMessageDescriptor *type, struct bytes name)
{
    for (unsigned i = 0; i < type->n_fields; i++) {
        if (script_is(name, type->fields[i].name)) {
            return &type->fields[i];
        }
    }
    return NULL;
}

/* `head` is what follows the field's name: ":Type" or nothing. */
static const ProtobufCMessageDescriptor *nested_type(const struct script *script, const ProtobufCFieldDescriptor *field,
                                                     struct bytes head)
{
    for (const ProtobufCMessageDescriptor *const *type = script->vocabulary->types;
         head.len > 0 && type != NULL && *type != NULL; type++) {
        if (script_is(bytes_skip(head, 1), (*type)->short_name)) {
            return *type;
        }
    }
    return field->type == PROTOBUF_C_TYPE_MESSAGE ? field->descriptor : NULL;
}

static void put_fields(struct script *script, const ProtobufCMessageDescriptor *type, struct bytes words,
                       unsigned depth, struct buffer *out);

/* `rest` is what follows the field's name. */
static void put_nested(struct script *script, const ProtobufCFieldDescriptor *field, struct bytes rest, unsigned depth,
                       struct buffer *out)
{
    struct bytes head = before(rest, "{"), inside = bytes_skip(rest, head.len + (head.len < rest.len));
    inside.len -= inside.len > 0 && inside.data[inside.len - 1] == '}';
    const size_t count = repetitions(&head);
    const ProtobufCMessageDescriptor *type = nested_type(script, field, head);
    struct buffer nested = {0};
    for (size_t i = 0; type != NULL && depth < DEPTH_MAX && i < count && (i == 0 || script->budget > 0); i++) {
        nested.len = 0;
        put_fields(script, type, inside, depth + 1, &nested);
        put_bytes(out, field, buffer_bytes(&nested));
        spend(script, 200 + inside.len); /* a message costs the member far more time than a byte of a value */
    }
    buffer_free(&nested);
}

static void put_fields(struct script *script, const ProtobufCMessageDescriptor *type, struct bytes words,
                       unsigned depth, struct buffer *out)
{
    for (struct bytes word; (word = script_word(&words)).len > 0;) {
        const struct bytes name = before(word, "={*:"), rest = bytes_skip(word, name.len);
        const ProtobufCFieldDescriptor *field = field_named(type, name);
        if (field != NULL && rest.len > 0 && rest.data[0] != '=') {
            put_nested(script, field, rest, depth, out);
        } else if (field != NULL) {
            put_scalar(out, field, script_value(script, rest.len == 0 ? bytes_str("1") : bytes_skip(rest, 1)));
        } else if (script_is(name, "raw") && rest.len > 0) {
            const struct bytes raw = script_value(script, bytes_skip(rest, 1));
            buffer_append(out, raw.data, raw.len);
        }
    }
}

struct bytes script_message(struct script *script, const ProtobufCMessageDescriptor *type, struct bytes words)
{
    struct buffer out = {0};
    put_fields(script, type, words, 0, &out);
    const struct bytes message = arena_copy(&script->arena, buffer_bytes(&out));
    buffer_free(&out);
    return message;
}
