/* Walks two trees side by side. Fields are sorted first, because a ConfigMap can have many thousands. */
#include "cmd/common/kubernetes/changes.h"

#include "base/text/escape.h"
#include <ctype.h>
#include <stdlib.h>

struct walk {
    struct arena *arena;
    struct buffer path;
    changes_visitor *visit;
    void *arg;
    size_t count;
};

static void compare(struct walk *w, const struct json_tree *before, const struct json_tree *after);

static int by_name(const void *a, const void *b)
{
    return bytes_compare((*(const struct json_tree *const *)a)->name, (*(const struct json_tree *const *)b)->name);
}

/* The result ends with NULL. */
static const struct json_tree **sorted_fields(struct arena *arena, const struct json_tree *object)
{
    size_t count = 0;
    for (const struct json_tree *field = object->first; field != NULL; field = field->next) {
        count++;
    }
    const struct json_tree **fields = arena_zalloc(arena, (count + 1) * sizeof(struct json_tree *));
    count = 0;
    for (const struct json_tree *field = object->first; field != NULL; field = field->next) {
        fields[count++] = field;
    }
    qsort(fields, count, sizeof(struct json_tree *), by_name);
    return fields;
}

static void append_name(struct buffer *path, struct bytes name)
{
    bool plain = name.len > 0;
    for (size_t i = 0; i < name.len; i++) {
        plain = plain && (isalnum(name.data[i]) || name.data[i] == '_' || name.data[i] == '-');
    }
    if (plain) {
        buffer_printf(path, "%s%.*s", path->len > 0 ? "." : "", (int)name.len, name.data);
    } else {
        buffer_append(path, "[", 1);
        escape_json(path, name, SIZE_MAX);
        buffer_append(path, "]", 1);
    }
}

static void compare_objects(struct walk *w, const struct json_tree *before, const struct json_tree *after)
{
    const size_t path_len = w->path.len;
    const struct json_tree **a = sorted_fields(w->arena, before), **b = sorted_fields(w->arena, after);
    while (*a != NULL || *b != NULL) {
        int order = *a == NULL ? 1 : *b == NULL ? -1 : by_name(a, b);
        append_name(&w->path, (order <= 0 ? *a : *b)->name);
        compare(w, order <= 0 ? *a : NULL, order >= 0 ? *b : NULL);
        w->path.len = path_len;
        a += order <= 0;
        b += order >= 0;
    }
}

static void compare_arrays(struct walk *w, const struct json_tree *before, const struct json_tree *after)
{
    const size_t path_len = w->path.len;
    const struct json_tree *a = before->first, *b = after->first;
    for (size_t i = 0; a != NULL || b != NULL; i++) {
        buffer_printf(&w->path, "[%zu]", i);
        compare(w, a, b);
        w->path.len = path_len;
        a = a != NULL ? a->next : NULL;
        b = b != NULL ? b->next : NULL;
    }
}

static void compare(struct walk *w, const struct json_tree *before, const struct json_tree *after)
{
    const bool same_type = before != NULL && after != NULL && before->type == after->type;
    if (same_type && before->type == JSON_TREE_OBJECT) {
        compare_objects(w, before, after);
    } else if (same_type && before->type == JSON_TREE_ARRAY) {
        compare_arrays(w, before, after);
    } else if (!same_type || !bytes_equal(before->text, after->text)) {
        w->visit(w->arg, buffer_bytes(&w->path), before, after);
        w->count++;
    }
}

size_t changes_visit(struct arena *arena, const struct json_tree *before, const struct json_tree *after,
                     changes_visitor *visit, void *arg)
{
    struct walk w = {.arena = arena, .visit = visit, .arg = arg};
    compare(&w, before, after);
    buffer_free(&w.path);
    return w.count;
}
