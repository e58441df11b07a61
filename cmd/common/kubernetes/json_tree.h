/* A JSON value as a tree that can be edited and compared. Nodes live in an arena, and may point into the parsed text. */
#ifndef CMD_COMMON_KUBERNETES_JSON_TREE_H
#define CMD_COMMON_KUBERNETES_JSON_TREE_H

#include "base/arena.h"
#include "base/bytes.h"

/* The functions on trees are recursive, so whatever builds one from input must keep to this. */
enum { JSON_TREE_MAX_DEPTH = 200 };

enum json_tree_type {
    JSON_TREE_LITERAL /* a number, true, false or null */,
    JSON_TREE_STRING,
    JSON_TREE_ARRAY,
    JSON_TREE_OBJECT
};

struct json_tree {
    enum json_tree_type type;
    struct bytes name; /* if the node is a field of an object */
    struct bytes text; /* a literal as it is written, or a string without its quotes and escapes */
    struct json_tree *first, *last, *next;
};

struct json_tree *json_tree_new(struct arena *arena, enum json_tree_type type, struct bytes text);
/* Appends an item to an array, or a field to an object. */
void json_tree_append(struct json_tree *parent, struct bytes name, struct json_tree *child);
/* Returns NULL unless the text is exactly one JSON value with at most `depth` levels. */
struct json_tree *json_tree_parse(struct arena *arena, struct bytes text, int depth);
/* Appends compact JSON that is safe for a terminal. As in Go, a byte that is not UTF-8 becomes U+FFFD. */
void json_tree_print(struct buffer *out, const struct json_tree *tree);

/* These three take NULL or any other type as an empty object. Of duplicate fields, the last one counts. */
struct json_tree *json_tree_get(const struct json_tree *object, const char *name);
struct bytes json_tree_get_string(const struct json_tree *object, const char *name); /* empty if it is not a string */
void json_tree_remove(struct json_tree *object, const char *name);

/* These follow a path of fields, such as "spec.claimRef.uid", and take whatever is missing as empty. */
struct json_tree *json_tree_at(const struct json_tree *object, const char *path);
struct json_tree *json_tree_first(const struct json_tree *object, const char *path); /* its first item or field */
struct bytes json_tree_text(const struct json_tree *object, const char *path);       /* of a string or a literal */
bool json_tree_is(const struct json_tree *object, const char *path, const char *text);
/* Sets a field to a node that shares the children of `value`. Does nothing without an object or a value. */
void json_tree_set(struct arena *arena, struct json_tree *object, const char *name, const struct json_tree *value);

#endif
