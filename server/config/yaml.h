/* Parses YAML or JSON with libyaml. Values get the same types as in etcd's YAML library (YAML 1.1: yes and on are
 * true, 1_000 and 0x10 are numbers). */
#ifndef SERVER_CONFIG_YAML_H
#define SERVER_CONFIG_YAML_H

#include "base/arena.h"
#include <yaml.h>

enum yaml_kind { YAML_NULL, YAML_TRUTH, YAML_NUMBER, YAML_TEXT, YAML_LIST, YAML_MAP };

struct yaml_value {
    enum yaml_kind kind;
    /* "true", "false"; a number in decimal ("7500000000" of 7.5e9, "7.5"); a text; "" of the rest */
    const char *text;
    const yaml_node_t *node;
};

struct yaml_file {
    struct arena *arena; /* for texts */
    yaml_document_t document;
    struct yaml_value root; /* YAML_NULL of an empty file */
};

/* Returns NULL, or an error with the line number. Call yaml_close only after success. */
const char *yaml_parse(struct yaml_file *file, struct arena *arena, struct bytes text);
void yaml_close(struct yaml_file *file);

/* Gets an item of a map or a list by its index, from 0. Returns false past the end. key is NULL for a list. */
bool yaml_item(struct yaml_file *file, const struct yaml_value *of, size_t place, const char **key,
               struct yaml_value *out);

#endif
