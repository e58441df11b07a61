/* undelete's plan for any stored objects must be safe for a terminal. The input is a resource's name on one line, then
 * three lines for each object: its key, its old JSON and its live JSON. */
#include "base/check.h"
#include "cmd/kedgectl/undelete/objects/plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct bytes take_line(struct bytes *in)
{
    const uint8_t *end = in->len > 0 ? memchr(in->data, '\n', in->len) : NULL;
    const struct bytes line = bytes_of(in->data, end != NULL ? (size_t)(end - in->data) : in->len);
    *in = bytes_skip(*in, line.len + (end != NULL));
    return line;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct buffer out = {0};
    struct plan plan;
    struct bytes in = bytes_of(data, size);
    const struct bytes typed = take_line(&in);
    plan_init(&plan, &arena, (struct object_id){bytes_str("namespaces"), bytes_str(""), bytes_str("n")});
    while (in.len > 0) {
        struct plan_object o = {.key = take_line(&in)};
        o.past = json_tree_parse(&arena, take_line(&in), JSON_TREE_MAX_DEPTH);
        o.live = json_tree_parse(&arena, take_line(&in), JSON_TREE_MAX_DEPTH);
        o.exists = o.live != NULL;
        if (resource_parse_key(o.key, &o.id) && keymap_find(&plan.by_key, o.key) == NULL) {
            CHECK(bytes_equal(resource_key(&arena, o.id), o.key), "the parts do not add up to the key");
            resource_has_name(o.id.resource, o.past, typed);
            plan_add(&plan, o);
        }
    }
    plan.script = true;
    plan_select(&plan);
    plan_list_needs(&plan);
    plan_settle(&plan);
    plan_print(&out, &plan);
    for (const struct plan_note *note = plan.notes; note != NULL; note = note->next) {
        buffer_printf(&out, "%s", note->text != NULL ? note->text : "");
    }
    for (size_t i = 0; i < out.len; i++) {
        CHECK(out.data[i] >= 0x20 || out.data[i] == '\n', "the output has the control character %d", out.data[i]);
    }
    buffer_free(&out);
    plan_free(&plan);
    arena_free(&arena);
    return 0;
}
