/* Parses YAML or JSON into a tree, interpreting it as etcd's YAML library does (YAML 1.1: yes and on are true, 1_000
 * and 0x10 are numbers). Tags, aliases and merge keys are resolved. */
#ifndef BASE_TEXT_YAML_H
#define BASE_TEXT_YAML_H

#include "base/arena.h"

/* These limits count an alias as a copy of its anchor's value, so any walk over the tree is bounded too. */
#define YAML_MAX_DEPTH 32
#define YAML_MAX_NODES 10000
#define YAML_MAX_TEXT_BYTES ((size_t)1 << 20)

enum yaml_kind { YAML_NULL, YAML_TRUTH, YAML_NUMBER, YAML_TEXT, YAML_LIST, YAML_MAP };

struct yaml_value {
    enum yaml_kind kind;
    const char *text;    /* "true" or "false", a number in decimal ("7500000000" for 7.5e9), a string, or else "" */
    const char *written; /* a number as the file spells it ("010"); otherwise the same as text */
    bool has_nul;        /* the string had NUL bytes, which are "?" in text */
    bool aliased;        /* an alias refers to this value */
    /* A map's items are sorted by key, which is the order in which etcd applies them. Only the last value of a
     * repeated key is there, with two exceptions that would lose settings: a null does not remove an earlier value,
     * and a map does not remove an earlier map. */
    struct yaml_item *items;
    size_t count;
};

struct yaml_item {
    const char *key; /* "" in a list */
    const struct yaml_value *value;
    size_t line;
    size_t earlier_line; /* where the map itself has set this key before, or 0 */
    bool key_is_truth;   /* the key is a word such as no, which has become "false" */
    bool alias;          /* the value is written as an alias */
    bool merged;         /* the item came from a merge key */
    bool repeats;        /* the previous item has the same key */
    /* The value that a merge key replaced, if the map had set this key to something else on an earlier line. etcd lets
     * the merge key win, although the YAML specification does not. */
    const struct yaml_value *overridden;
};

struct yaml_file {
    const struct yaml_value *root; /* the first document; YAML_NULL for an empty file */
    const struct yaml_value *rest; /* a list of the other documents, as far as they can be parsed */
};

/* Returns NULL, or an error with the line number. Errors never quote the text, which may contain a password. The tree
 * lives in the arena. */
const char *yaml_parse(struct yaml_file *file, struct arena *arena, struct bytes text);
/* For files that etcd never reads: refuses a second document, and every error starts with "line N: ". */
const char *yaml_parse_strictly(struct yaml_file *file, struct arena *arena, struct bytes text);
/* Finds tabs, no-break spaces and code fences, which come from copying text. The parser's errors do not name them.
 * Returns "" if there are none. */
const char *yaml_strange_line(struct arena *arena, struct bytes text);

#endif
