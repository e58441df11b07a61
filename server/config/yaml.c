/* Builds a tree of typed values with libyaml. */
#include "server/config/yaml.h"

#include "base/text/gotext.h"
#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

/* --- plain texts that are none ------------------------------------------------------------------------------------ */

static bool is_one_of(const char *text, const char *words)
{
    size_t len = strlen(text);
    for (const char *p = words; *p != '\0'; p += strspn(p, " ")) {
        size_t n = strcspn(p, " ");
        if (n == len && memcmp(p, text, n) == 0) {
            return true;
        }
        p += n;
    }
    return false;
}

static bool is_float(const char *p)
{
    p += *p == '-' || *p == '+';
    size_t whole = strspn(p, "0123456789");
    p += whole;
    size_t part = *p == '.' ? strspn(p + 1, "0123456789") : 0;
    p += *p == '.' ? part + 1 : 0;
    if (whole + part == 0) {
        return false;
    }
    if (*p == 'e' || *p == 'E') {
        p += 1 + (p[1] == '-' || p[1] == '+');
        size_t exponent = strspn(p, "0123456789");
        p += exponent;
        return exponent > 0 && *p == '\0';
    }
    return *p == '\0';
}

/* In decimal, as JSON would have it; NULL = no number. */
static const char *number(struct arena *arena, const char *text)
{
    char *plain = arena_printf(arena, "%s", text), *to = plain;
    int64_t whole;
    uint64_t natural;
    if (strchr("0123456789+-.", *text) == NULL) {
        return NULL;
    }
    for (const char *p = text; *p != '\0'; p++) {
        *to = *p;
        to += *p != '_';
    }
    *to = '\0';
    if (gotext_int(arena, plain, 0, 64, &whole) == NULL) {
        return arena_printf(arena, "%" PRId64, whole);
    }
    if (gotext_uint(arena, plain, 0, 64, &natural) == NULL) {
        return arena_printf(arena, "%" PRIu64, natural);
    }
    if (!is_float(plain)) {
        return NULL;
    }
    double value = strtod(plain, NULL);
    return arena_printf(arena, fabs(value) < 1e21 && value == floor(value) ? "%.0f" : "%.17g", value);
}

static struct yaml_value scalar(struct arena *arena, const yaml_node_t *node)
{
    const char *text = (const char *)node->data.scalar.value, *digits;
    struct yaml_value value = {.kind = YAML_TEXT, .text = text, .node = node};
    if (node->data.scalar.style != YAML_PLAIN_SCALAR_STYLE) {
        return value;
    }
    if (*text == '\0' || is_one_of(text, "~ null Null NULL")) {
        return (struct yaml_value){.kind = YAML_NULL, .text = "", .node = node};
    }
    bool yes = is_one_of(text, "y Y yes Yes YES true True TRUE on On ON");
    if (yes || is_one_of(text, "n N no No NO false False FALSE off Off OFF")) {
        return (struct yaml_value){.kind = YAML_TRUTH, .text = yes ? "true" : "false", .node = node};
    }
    if ((digits = number(arena, text)) != NULL) {
        return (struct yaml_value){.kind = YAML_NUMBER, .text = digits, .node = node};
    }
    return value;
}

static struct yaml_value value_of(struct arena *arena, const yaml_node_t *node)
{
    switch (node == NULL ? YAML_NO_NODE : node->type) {
    case YAML_SCALAR_NODE:
        return scalar(arena, node);
    case YAML_SEQUENCE_NODE:
        return (struct yaml_value){.kind = YAML_LIST, .text = "", .node = node};
    case YAML_MAPPING_NODE:
        return (struct yaml_value){.kind = YAML_MAP, .text = "", .node = node};
    default:
        return (struct yaml_value){.kind = YAML_NULL, .text = "", .node = node};
    }
}

/* --- texts -------------------------------------------------------------------------------------------------------- */

/* With the line that etcd's library counts. */
static const char *parser_error(struct arena *arena, const yaml_parser_t *parser)
{
    const char *problem = parser->problem == NULL ? "unknown problem parsing YAML content" : parser->problem;
    size_t line = parser->context_mark.line != 0 ? parser->context_mark.line : parser->problem_mark.line;
    if (line == 0) {
        return arena_printf(arena, "error converting YAML to JSON: yaml: %s", problem);
    }
    return arena_printf(arena, "error converting YAML to JSON: yaml: line %zu: %s",
                        line + (parser->error == YAML_SCANNER_ERROR), problem);
}

const char *yaml_parse(struct yaml_file *file, struct arena *arena, struct bytes text)
{
    yaml_parser_t parser;
    if (yaml_parser_initialize(&parser) == 0) {
        return "out of memory";
    }
    yaml_parser_set_input_string(&parser, text.data, text.len);
    const char *error = NULL;
    file->arena = arena;
    if (yaml_parser_load(&parser, &file->document) == 0) {
        error = parser_error(arena, &parser);
    } else {
        file->root = value_of(arena, yaml_document_get_root_node(&file->document));
    }
    yaml_parser_delete(&parser);
    return error;
}

void yaml_close(struct yaml_file *file)
{
    yaml_document_delete(&file->document);
}

bool yaml_item(struct yaml_file *file, const struct yaml_value *of, size_t place, const char **key,
               struct yaml_value *out)
{
    if (of->kind == YAML_LIST) {
        const yaml_node_item_t *items = of->node->data.sequence.items.start;
        if (place >= (size_t)(of->node->data.sequence.items.top - items)) {
            return false;
        }
        *out = value_of(file->arena, yaml_document_get_node(&file->document, items[place]));
        return true;
    }
    const yaml_node_pair_t *pairs = of->node->data.mapping.pairs.start;
    if (place >= (size_t)(of->node->data.mapping.pairs.top - pairs)) {
        return false;
    }
    const yaml_node_t *name = yaml_document_get_node(&file->document, pairs[place].key);
    *key = name != NULL && name->type == YAML_SCALAR_NODE ? (const char *)name->data.scalar.value : "";
    *out = value_of(file->arena, yaml_document_get_node(&file->document, pairs[place].value));
    return true;
}
