/* Formats the changed fields of Kubernetes objects. */
#include "cmd/kedgeutl/diff/diff_objects.h"

#include "base/text/escape.h"
#include "cmd/common/kubernetes/changes.h"
#include "cmd/common/kubernetes/decode.h"

enum { PATH_LIMIT = 1024 }; /* a path is repeated for every change below it */

/* Returns false if the key exists and is not an object. */
static bool decode(struct arena *arena, const struct kubernetes_keys *keys, const struct diff_key *key,
                   struct kubernetes_object *out)
{
    *out = key == NULL ? (struct kubernetes_object){0} : kubernetes_decode(arena, keys, key->key, key->value);
    json_tree_remove(json_tree_get(out->tree, "metadata"), "managedFields");
    return out->error == NULL;
}

static bool decode_both(struct diff_objects *objects, struct arena *arena, const struct diff_key *before,
                        const struct diff_key *after, struct kubernetes_object sides[2])
{
    const bool has_before = decode(arena, objects->keys, before, &sides[0]);
    const bool has_after = decode(arena, objects->keys, after, &sides[1]);
    objects->encrypted += sides[0].encrypted || sides[1].encrypted;
    for (int i = 1; i >= 0; i--) {
        const char *problem = sides[i].error != NULL && !sides[i].foreign ? sides[i].error : sides[i].warning;
        if (problem != NULL) {
            kubernetes_warn((after != NULL ? after : before)->key, problem);
            break;
        }
    }
    return has_before && has_after;
}

static void print_side(struct buffer *out, const char *label, const struct json_tree *value)
{
    buffer_printf(out, "%s", label);
    if (value != NULL) {
        json_tree_print(out, value);
    } else {
        buffer_printf(out, "(none)");
    }
}

static void print_line(void *arg, struct bytes path, const struct json_tree *before, const struct json_tree *after)
{
    buffer_append(arg, "  ", 2);
    escape_text(arg, path, PATH_LIMIT);
    print_side(arg, ": ", before);
    print_side(arg, " -> ", after);
    buffer_append(arg, "\n", 1);
}

bool diff_objects_lines(struct diff_objects *objects, struct buffer *out, const struct diff_key *before,
                        const struct diff_key *after)
{
    struct arena arena = {0};
    struct kubernetes_object sides[2];
    bool shown = decode_both(objects, &arena, before, after, sides);
    if (shown && (before == NULL || after == NULL)) {
        print_side(out, after == NULL ? "- " : "+ ", sides[after == NULL ? 0 : 1].tree);
        buffer_append(out, "\n", 1);
    } else if (shown && changes_visit(&arena, sides[0].tree, sides[1].tree, print_line, out) == 0) {
        shown = sides[0].warning == NULL && sides[1].warning == NULL; /* else an unknown field may have changed */
        buffer_printf(out, "%s", shown ? "  (only managedFields or the encoding changed)\n" : "");
    }
    arena_free(&arena);
    return shown;
}

static void print_json(void *arg, struct bytes path, const struct json_tree *before, const struct json_tree *after)
{
    struct buffer *out = arg;
    buffer_printf(out, "%s{\"path\":", out->data[out->len - 1] == '[' ? "" : ",");
    escape_json(out, path, PATH_LIMIT);
    if (before != NULL) {
        print_side(out, ",\"before\":", before);
    }
    if (after != NULL) {
        print_side(out, ",\"after\":", after);
    }
    buffer_append(out, "}", 1);
}

void diff_objects_json(struct diff_objects *objects, struct buffer *out, const struct diff_key *before,
                       const struct diff_key *after)
{
    struct arena arena = {0};
    struct kubernetes_object sides[2];
    const bool has_both = before != NULL && after != NULL;
    const bool decoded = (has_both || objects->keys != NULL) && decode_both(objects, &arena, before, after, sides);
    if (decoded && has_both) {
        buffer_printf(out, ",\"fields\":[");
        changes_visit(&arena, sides[0].tree, sides[1].tree, print_json, out);
        buffer_append(out, "]", 1);
    } else if (decoded) {
        print_side(out, ",\"object\":", sides[after == NULL ? 0 : 1].tree);
    }
    arena_free(&arena);
}
