/* Builds, parses and prints JSON trees. */
#include "cmd/common/kubernetes/json_tree.h"

#include "base/buffer_move.h"
#include "base/text/escape.h"
#include "base/text/json_field.h"
#include "base/text/json_scan.h"
#include "base/text/json_value.h"

struct json_tree *json_tree_new(struct arena *arena, enum json_tree_type type, struct bytes text)
{
    struct json_tree *tree = arena_alloc(arena, sizeof *tree);
    *tree = (struct json_tree){.type = type, .text = text};
    return tree;
}

void json_tree_append(struct json_tree *parent, struct bytes name, struct json_tree *child)
{
    child->name = name;
    child->next = NULL;
    *(parent->first == NULL ? &parent->first : &parent->last->next) = child;
    parent->last = child;
}

static struct json_tree *find_field(const struct json_tree *object, struct bytes name)
{
    struct json_tree *found = NULL;
    if (object == NULL || object->type != JSON_TREE_OBJECT) {
        return NULL;
    }
    for (struct json_tree *field = object->first; field != NULL; field = field->next) {
        found = bytes_equal(field->name, name) ? field : found;
    }
    return found;
}

struct json_tree *json_tree_get(const struct json_tree *object, const char *name)
{
    return find_field(object, bytes_str(name));
}

struct bytes json_tree_get_string(const struct json_tree *object, const char *name)
{
    const struct json_tree *field = json_tree_get(object, name);
    return field != NULL && field->type == JSON_TREE_STRING ? field->text : bytes_str("");
}

void json_tree_remove(struct json_tree *object, const char *name)
{
    if (object == NULL || object->type != JSON_TREE_OBJECT) {
        return;
    }
    struct json_tree *field = object->first;
    object->first = object->last = NULL;
    for (struct json_tree *next; field != NULL; field = next) {
        next = field->next;
        if (!bytes_equal(field->name, bytes_str(name))) {
            json_tree_append(object, field->name, field);
        }
    }
}

struct json_tree *json_tree_at(const struct json_tree *object, const char *path)
{
    for (const char *dot; (dot = strchr(path, '.')) != NULL; path = dot + 1) {
        object = find_field(object, bytes_of(path, (size_t)(dot - path)));
    }
    return json_tree_get(object, path);
}

struct json_tree *json_tree_first(const struct json_tree *object, const char *path)
{
    const struct json_tree *found = json_tree_at(object, path);
    return found != NULL ? found->first : NULL;
}

struct bytes json_tree_text(const struct json_tree *object, const char *path)
{
    const struct json_tree *found = json_tree_at(object, path);
    return found != NULL && found->text.len > 0 ? found->text : bytes_str("");
}

bool json_tree_is(const struct json_tree *object, const char *path, const char *text)
{
    return bytes_equal(json_tree_text(object, path), bytes_str(text));
}

void json_tree_set(struct arena *arena, struct json_tree *object, const char *name, const struct json_tree *value)
{
    if (object != NULL && object->type == JSON_TREE_OBJECT && value != NULL) {
        struct json_tree *copy = arena_alloc(arena, sizeof *copy);
        *copy = *value;
        json_tree_remove(object, name);
        json_tree_append(object, bytes_str(name), copy);
    }
}

/* --- parsing ------------------------------------------------------------------------------------------------------ */

static struct bytes unquote(struct arena *arena, struct bytes quoted)
{
    if (memchr(quoted.data, '\\', quoted.len) == NULL) {
        return bytes_of(quoted.data + 1, quoted.len - 2);
    }
    struct buffer plain = {0};
    json_value_string(quoted, &plain, NULL);
    return buffer_move_bytes(&plain, arena);
}

/* The value is valid, and has no white space around it. */
static struct json_tree *parse_value(struct arena *arena, struct bytes value, int depth)
{
    const char bracket = (char)value.data[0];
    if (depth <= 0) {
        return NULL;
    }
    if (bracket != '{' && bracket != '[') {
        return bracket == '"' ? json_tree_new(arena, JSON_TREE_STRING, unquote(arena, value))
                              : json_tree_new(arena, JSON_TREE_LITERAL, value);
    }
    struct json_tree *tree =
        json_tree_new(arena, bracket == '{' ? JSON_TREE_OBJECT : JSON_TREE_ARRAY, (struct bytes){0});
    struct json_reader reader;
    json_open(&reader, value, bracket, arena);
    reader.object = false; /* yields names as items: as C strings, they could not contain a NUL */
    for (struct bytes item, name = {0}; json_next(&reader, NULL, &item);) {
        if (tree->type == JSON_TREE_OBJECT) {
            name = unquote(arena, item);
            json_next(&reader, NULL, &item);
        }
        struct json_tree *child = parse_value(arena, item, depth - 1);
        if (child == NULL) {
            return NULL;
        }
        json_tree_append(tree, name, child);
    }
    return tree;
}

static struct bytes skip_space(struct bytes text)
{
    while (text.len > 0 && text.data[0] != '\0' && strchr(" \t\r\n", text.data[0]) != NULL) {
        text = bytes_skip(text, 1);
    }
    return text;
}

struct json_tree *json_tree_parse(struct arena *arena, struct bytes text, int depth)
{
    size_t len;
    const char *reason;
    text = skip_space(text);
    if (json_scan(text, arena, &len, &reason) != 0 || len == 0 || skip_space(bytes_skip(text, len)).len > 0) {
        return NULL;
    }
    return parse_value(arena, bytes_of(text.data, len), depth);
}

/* --- printing ----------------------------------------------------------------------------------------------------- */

void json_tree_print(struct buffer *out, const struct json_tree *tree)
{
    if (tree->type == JSON_TREE_LITERAL) {
        buffer_append(out, tree->text.data, tree->text.len);
        return;
    }
    if (tree->type == JSON_TREE_STRING) {
        escape_json(out, tree->text, SIZE_MAX);
        return;
    }
    buffer_append(out, tree->type == JSON_TREE_OBJECT ? "{" : "[", 1);
    for (const struct json_tree *child = tree->first; child != NULL; child = child->next) {
        if (tree->type == JSON_TREE_OBJECT) {
            escape_json(out, child->name, SIZE_MAX);
            buffer_append(out, ":", 1);
        }
        json_tree_print(out, child);
        if (child->next != NULL) {
            buffer_append(out, ",", 1);
        }
    }
    buffer_append(out, tree->type == JSON_TREE_OBJECT ? "}" : "]", 1);
}
