/* Builds the tree from libyaml's events, and checks the limits at each event. libyaml's own loader has no limits and
 * knows no merge keys. */
#include "base/text/yaml.h"

#include "base/text/yaml_scalar.h"
#include <stdlib.h>
#include <yaml.h>

#define ERROR_PREFIX "error converting YAML to JSON: yaml: "

struct anchor {
    struct anchor *previous;
    const char *name;
    struct yaml_value *value;
    bool complete;
    size_t nodes, bytes, height; /* the size that each alias of this anchor adds */
};

struct parsing {
    struct arena *arena;
    yaml_parser_t parser;
    yaml_event_t event;
    struct anchor *anchors; /* newest first, because a name can be defined again */
    size_t nodes, bytes;
    size_t deepest; /* the greatest depth within the current node */
    const char *error;
};

static void fail(struct parsing *p, const char *problem)
{
    if (p->error == NULL) {
        p->error = arena_printf(p->arena, ERROR_PREFIX "line %zu: %s", p->event.start_mark.line + 1, problem);
    }
}

/* Schedules start with characters that YAML reserves. */
static bool lacks_quotes(const yaml_parser_t *parser)
{
    const char *context = parser->context == NULL ? "" : parser->context;
    return strcmp(context, "while scanning an alias") == 0 ||
           (strcmp(context, "while scanning for the next token") == 0 && *parser->buffer.pointer != '\t');
}

static const char *parser_error(struct arena *arena, const yaml_parser_t *parser)
{
    const char *problem = parser->problem == NULL ? "unknown problem parsing YAML content" : parser->problem;
    size_t line = parser->context_mark.line != 0 ? parser->context_mark.line : parser->problem_mark.line;
    if (parser->error == YAML_READER_ERROR) {
        return arena_printf(arena, ERROR_PREFIX "%s (at byte %zu; save the file as UTF-8)", problem,
                            parser->problem_offset);
    }
    if (parser->error == YAML_SCANNER_ERROR && lacks_quotes(parser)) {
        problem =
            arena_printf(arena, "%s (put a value that starts with @, *, %% or ` in quotes, as in \"@daily\")", problem);
    }
    if (line == 0) {
        return arena_printf(arena, ERROR_PREFIX "%s", problem);
    }
    return arena_printf(arena, ERROR_PREFIX "line %zu: %s", line + (parser->error == YAML_SCANNER_ERROR), problem);
}

/* Reads the next event. Returns false after an error, or if the event is `end`. */
static bool next(struct parsing *p, yaml_event_type_t end)
{
    yaml_event_delete(&p->event);
    if (p->error == NULL && yaml_parser_parse(&p->parser, &p->event) == 0) {
        p->error = parser_error(p->arena, &p->parser);
    }
    return p->error == NULL && p->event.type != end;
}

static bool add_within_limits(struct parsing *p, size_t nodes, size_t bytes, size_t depth)
{
    p->nodes += nodes;
    p->bytes += bytes;
    p->deepest = depth > p->deepest ? depth : p->deepest;
    if (depth > YAML_MAX_DEPTH) {
        fail(p, arena_printf(p->arena, "exceeded max depth of %d", YAML_MAX_DEPTH));
    } else if (p->nodes > YAML_MAX_NODES) {
        fail(p, arena_printf(p->arena, "more than %d keys and values, with aliases expanded", YAML_MAX_NODES));
    } else if (p->bytes > YAML_MAX_TEXT_BYTES) {
        fail(p, arena_printf(p->arena, "more than %zu MiB of text, with aliases expanded", YAML_MAX_TEXT_BYTES >> 20));
    }
    return p->error == NULL;
}

static struct yaml_value *new_value(struct parsing *p, enum yaml_kind kind)
{
    struct yaml_value *value = arena_alloc(p->arena, sizeof *value);
    *value = (struct yaml_value){.kind = kind, .text = "", .written = ""};
    return value;
}

static void append(struct parsing *p, struct yaml_value *to, struct yaml_item item)
{
    if ((to->count & (to->count - 1)) == 0) { /* the capacity is a power of two */
        struct yaml_item *items = arena_alloc(p->arena, (to->count == 0 ? 1 : 2 * to->count) * sizeof *items);
        for (size_t i = 0; i < to->count; i++) {
            items[i] = to->items[i];
        }
        to->items = items;
    }
    to->items[to->count++] = item;
}

/* --- maps --------------------------------------------------------------------------------------------------------- */

static bool same(const struct yaml_value *a, const struct yaml_value *b)
{
    bool equal = a->kind == b->kind && a->count == b->count && strcmp(a->text, b->text) == 0;
    for (size_t i = 0; equal && i < a->count; i++) {
        equal = strcmp(a->items[i].key, b->items[i].key) == 0 && same(a->items[i].value, b->items[i].value);
    }
    return equal;
}

/* Items with the same key keep their order. */
static int compare_items(const void *a, const void *b)
{
    const struct yaml_item *x = *(const struct yaml_item *const *)a, *y = *(const struct yaml_item *const *)b;
    int order = strcmp(x->key, y->key);
    return order != 0 ? order : (x > y) - (x < y);
}

static bool replaces(const struct yaml_item *later, const struct yaml_item *earlier)
{
    enum yaml_kind kind = later->value->kind;
    bool adds = kind == YAML_NULL || (kind == YAML_MAP && earlier->value->kind == YAML_MAP);
    bool same_map = later->merged == earlier->merged;
    return strcmp(later->key, earlier->key) == 0 && !(adds && same_map && (!later->merged || later->repeats));
}

static void finish_map(struct parsing *p, struct yaml_value *map)
{
    const struct yaml_item **sorted = arena_alloc(p->arena, (map->count + 1) * sizeof *sorted);
    struct yaml_item *kept = arena_alloc(p->arena, (map->count + 1) * sizeof *kept);
    size_t n = 0;
    for (size_t i = 0; i < map->count; i++) {
        sorted[i] = &map->items[i];
    }
    qsort(sorted, map->count, sizeof *sorted, compare_items);
    for (size_t i = 0; i < map->count; i++) {
        struct yaml_item item = *sorted[i];
        if (n > 0 && !kept[n - 1].merged && strcmp(item.key, kept[n - 1].key) == 0) {
            item.earlier_line = kept[n - 1].line;
        }
        for (; n > 0 && replaces(&item, &kept[n - 1]); n--) {
            const struct yaml_value *own = kept[n - 1].merged ? kept[n - 1].overridden : kept[n - 1].value;
            if (item.merged && own != NULL && !same(own, item.value)) {
                item.overridden = own;
            }
        }
        item.repeats = n > 0 && strcmp(item.key, kept[n - 1].key) == 0;
        kept[n++] = item;
    }
    map->items = kept;
    map->count = n;
}

static void merge_one(struct parsing *p, struct yaml_value *map, const struct yaml_value *from)
{
    if (from->kind != YAML_MAP) {
        fail(p, "map merge requires map or sequence of maps as the value");
        return;
    }
    for (size_t i = 0; i < from->count; i++) {
        struct yaml_item item = from->items[i];
        item.merged = true;
        append(p, map, item);
    }
}

static void merge(struct parsing *p, struct yaml_value *map, const struct yaml_item *from)
{
    if (from->value->kind != YAML_LIST || from->alias) {
        merge_one(p, map, from->value);
        return;
    }
    for (size_t i = from->value->count; i > 0; i--) { /* the first map of the list wins */
        merge_one(p, map, from->value->items[i - 1].value);
    }
}

static bool is_merge_key(const yaml_event_t *event)
{
    if (event->type != YAML_SCALAR_EVENT || strcmp((const char *)event->data.scalar.value, "<<") != 0) {
        return false;
    }
    const char *tag = (const char *)event->data.scalar.tag;
    return event->data.scalar.plain_implicit != 0 || (tag != NULL && strcmp(tag, YAML_STANDARD_TAG "merge") == 0);
}

/* --- nodes: each function starts at the node's first event, and returns what it has read even after an error ------ */

static struct yaml_item read_node(struct parsing *p, size_t depth);

static void read_map(struct parsing *p, struct yaml_value *map, size_t depth)
{
    while (next(p, YAML_MAPPING_END_EVENT)) {
        bool merges = is_merge_key(&p->event);
        struct yaml_item key = read_node(p, depth);
        if (!next(p, YAML_NO_EVENT)) {
            break;
        }
        struct yaml_item item = read_node(p, depth);
        item.key = key.value->written;
        item.line = key.line;
        item.key_is_truth = key.value->kind == YAML_TRUTH;
        if (merges) {
            merge(p, map, &item);
        } else {
            append(p, map, item);
        }
    }
    finish_map(p, map);
}

static void read_scalar(struct parsing *p, struct yaml_value *value, size_t depth)
{
    const char *tag = (const char *)p->event.data.scalar.tag;
    struct bytes text = bytes_of(p->event.data.scalar.value, p->event.data.scalar.length);
    if (add_within_limits(p, 1, text.len + (tag == NULL ? 0 : strlen(tag)), depth) &&
        !yaml_scalar(p->arena, text, tag, p->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE, value)) {
        fail(p, arena_printf(p->arena, "cannot decode the value as a !!%s", tag + strlen(YAML_STANDARD_TAG)));
    }
}

static struct yaml_value *read_alias(struct parsing *p, size_t depth)
{
    struct anchor *anchor = p->anchors;
    while (anchor != NULL && strcmp(anchor->name, (const char *)p->event.data.alias.anchor) != 0) {
        anchor = anchor->previous;
    }
    if (anchor == NULL) {
        fail(p, "unknown anchor referenced (quote a string that starts with *)");
    } else if (!anchor->complete) {
        fail(p, "anchor value contains itself");
    } else if (add_within_limits(p, anchor->nodes, anchor->bytes, depth + anchor->height)) {
        anchor->value->aliased = true;
        return anchor->value;
    }
    return new_value(p, YAML_NULL);
}

static struct yaml_value *read_value(struct parsing *p, size_t depth)
{
    bool scalar = p->event.type == YAML_SCALAR_EVENT, list = p->event.type == YAML_SEQUENCE_START_EVENT;
    const yaml_char_t *name = scalar ? p->event.data.scalar.anchor
                              : list ? p->event.data.sequence_start.anchor
                                     : p->event.data.mapping_start.anchor;
    struct yaml_value *value = new_value(p, scalar ? YAML_NULL : list ? YAML_LIST : YAML_MAP);
    const size_t nodes = p->nodes, bytes = p->bytes, deepest = p->deepest;
    struct anchor *anchor = name == NULL ? NULL : arena_alloc(p->arena, sizeof *anchor);
    if (anchor != NULL) {
        *anchor = (struct anchor){.previous = p->anchors, .name = arena_printf(p->arena, "%s", name), .value = value};
        p->anchors = anchor;
    }
    p->deepest = depth;
    if (scalar) {
        read_scalar(p, value, depth);
    } else if (add_within_limits(p, 1, 0, depth + 1) && !list) {
        read_map(p, value, depth + 1);
    }
    while (list && next(p, YAML_SEQUENCE_END_EVENT)) {
        append(p, value, read_node(p, depth + 1));
    }
    if (anchor != NULL) {
        anchor->complete = true;
        anchor->nodes = p->nodes - nodes;
        anchor->bytes = p->bytes - bytes;
        anchor->height = p->deepest - depth;
    }
    p->deepest = deepest > p->deepest ? deepest : p->deepest;
    return value;
}

static struct yaml_item read_node(struct parsing *p, size_t depth)
{
    struct yaml_item item = {
        .key = "", .line = p->event.start_mark.line + 1, .alias = p->event.type == YAML_ALIAS_EVENT};
    item.value = item.alias ? read_alias(p, depth) : read_value(p, depth);
    return item;
}

/* Returns false if there is no further document. */
static bool read_document(struct parsing *p, struct yaml_item *out)
{
    if (!next(p, YAML_STREAM_END_EVENT) || p->event.type == YAML_NO_EVENT || !next(p, YAML_NO_EVENT)) {
        return false;
    }
    *out = read_node(p, 0);
    next(p, YAML_DOCUMENT_END_EVENT);
    return true;
}

const char *yaml_strange_line(struct arena *arena, struct bytes text)
{
    for (size_t line = 1; text.len > 0; line++) {
        const uint8_t *end = memchr(text.data, '\n', text.len);
        size_t len = end == NULL ? text.len : (size_t)(end + 1 - text.data), blanks = 0;
        while (blanks < len && text.data[blanks] == ' ') {
            blanks++;
        }
        const char *what =
            blanks < len && text.data[blanks] == '\t'     ? "begins with a tab: indent YAML with spaces"
            : memmem(text.data, len, "\u00a0", 2) != NULL ? "has a no-break space instead of a normal space"
            : bytes_has_prefix(text, bytes_str("```"))    ? "is a Markdown code fence, not part of the configuration"
                                                          : NULL;
        if (what != NULL) {
            return arena_printf(arena, "line %zu %s", line, what);
        }
        text = bytes_skip(text, len);
    }
    return "";
}

/* etcd's errors name the line before the enclosing map, or none. This names the line with the problem. */
static const char *strict_error(const struct parsing *p, struct bytes text)
{
    const yaml_parser_t *parser = &p->parser;
    const char *problem = p->error + strlen(ERROR_PREFIX), *strange = yaml_strange_line(p->arena, text);
    if (parser->error == YAML_NO_ERROR) {
        return problem;
    }
    problem = strncmp(problem, "line ", 5) == 0 ? strchr(problem, ':') + 2 : problem;
    const bool from_start = parser->context != NULL &&
                            (strstr(parser->context, "flow") != NULL || strstr(parser->context, "quoted") != NULL ||
                             strstr(parser->context, "simple key") != NULL);
    size_t line = (from_start ? parser->context_mark.line : parser->problem_mark.line) + 1;
    for (size_t i = 0; parser->error == YAML_READER_ERROR && i < parser->problem_offset && i < text.len; i++) {
        line += text.data[i] == '\n';
    }
    return arena_printf(p->arena, "line %zu: %s%s%s", line, problem, *strange == '\0' ? "" : "; ", strange);
}

static const char *parse(struct yaml_file *file, struct arena *arena, struct bytes text, bool strict)
{
    struct parsing p = {.arena = arena};
    if (yaml_parser_initialize(&p.parser) == 0) {
        return "out of memory";
    }
    yaml_parser_set_input_string(&p.parser, text.len == 0 ? (const uint8_t *)"" : text.data, text.len);
    struct yaml_value *rest = new_value(&p, YAML_LIST);
    struct yaml_item document = {.value = new_value(&p, YAML_NULL)};
    next(&p, YAML_STREAM_START_EVENT);
    read_document(&p, &document);
    *file = (struct yaml_file){.root = document.value, .rest = rest};
    const char *error = p.error; /* etcd does not look past the first document, so a later one may be invalid */
    while (read_document(&p, &document)) {
        append(&p, rest, document);
        if (strict && error == NULL && document.value->kind != YAML_NULL) {
            error = arena_printf(arena, "line %zu: a second YAML document starts here; remove the --- above",
                                 document.line);
        }
    }
    error = strict && p.error != NULL ? strict_error(&p, text) : error;
    yaml_event_delete(&p.event);
    yaml_parser_delete(&p.parser);
    return error;
}

const char *yaml_parse(struct yaml_file *file, struct arena *arena, struct bytes text)
{
    return parse(file, arena, text, false);
}

const char *yaml_parse_strictly(struct yaml_file *file, struct arena *arena, struct bytes text)
{
    return parse(file, arena, text, true);
}
