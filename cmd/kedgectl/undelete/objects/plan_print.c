/* Prints a plan for kubectl or for a shell. functions.sh has what the script calls. */
#include "base/embed.h"
#include "cmd/kedgectl/undelete/objects/plan.h"

EMBED(plan_functions_text, "cmd/kedgectl/undelete/objects/functions.sh");
extern const char plan_functions_text[];

/* The braces keep a shell from running a script that was cut short. */
static const char script_start[] =
    "#!/bin/sh\n"
    "# Restores deleted objects in kubectl's current context. This file may contain Secrets.\n"
    "{\n";
static const char script_end[] = "finish\n}\n";

static void print_line(struct buffer *out, const struct json_tree *object)
{
    json_tree_print(out, object);
    buffer_append(out, "\n", 1);
}

static const char *text_of(struct arena *arena, struct bytes text)
{
    return arena_printf(arena, "%.*s", (int)text.len, text.len > 0 ? (const char *)text.data : "");
}

/* An object is one line that starts with a brace, so none can end the here-document. */
static void print_definition(struct buffer *out, const struct plan *p, const struct plan_object *o)
{
    struct arena *arena = p->arena;
    const struct bytes kind = json_tree_text(o->past, "kind");
    const char *name = arena_printf(arena, "%s/%s", resource_name(arena, o->id.resource), text_of(arena, o->id.name));
    const char *key = arena_printf(arena, "%s/%s/%s/%s", text_of(arena, json_tree_text(o->past, "apiVersion")),
                                   text_of(arena, kind), text_of(arena, o->id.namespace), text_of(arena, o->id.name));
    buffer_printf(out, "define %zu %s %s %s '", o->number, resource_word(arena, bytes_str(name)),
                  resource_word(arena, o->id.namespace), resource_word(arena, bytes_str(key)));
    for (const struct plan_blocker *b = o->blockers; b != NULL; b = b->next) {
        buffer_printf(out, " same_data:%zu", b->state->number);
        if (b->if_missing) {
            buffer_printf(out, " create_one:%zu", b->state->number);
        }
    }
    buffer_printf(out, "' %s <<'END'\n", resource_word(arena, o->may_be_unserved ? kind : bytes_str("")));
    if (o->outcome == PLAN_CREATE) {
        print_line(out, o->past);
    }
    buffer_printf(out, "END\n");
}

/* A claim that had no volume may get any. */
static bool is_compared(const struct plan_object *o)
{
    return o->stage == STAGE_STATE &&
           (!resource_is(o->id, "persistentvolumeclaims") || json_tree_text(o->past, "spec.volumeName").len > 0);
}

static void print_creation(struct buffer *out, const struct plan *p, enum plan_stage stage, bool compared)
{
    const size_t start = out->len;
    for (size_t i = 0; i < p->counts[PLAN_CREATE]; i++) {
        const struct plan_object *o = p->order[i];
        if (o->stage != stage || o->made_by_step || is_compared(o) != compared) {
            continue;
        }
        if (out->len == start) {
            buffer_printf(out, "create %s", compared ? "same_data" : "true");
        }
        buffer_printf(out, " %zu", o->number);
    }
    if (out->len > start) {
        buffer_printf(out, "\n");
    }
}

static void print_steps(struct buffer *out, const struct plan *p, enum plan_stage stage)
{
    size_t number = 0;
    for (const struct plan_note *note = p->notes; note != NULL; note = note->next, number++) {
        if (note->command == NULL || note->stage != stage) {
            continue;
        }
        buffer_printf(out, "step%zu() { ", number);
        if (note->unless != NULL) {
            buffer_printf(out, "%s || ", note->unless);
        }
        buffer_printf(out, "%s; }\ntry step%zu %zu\n", note->command, number, note->object->number);
    }
}

void plan_print(struct buffer *out, const struct plan *p)
{
    if (!p->script) {
        for (size_t i = 0; i < p->counts[PLAN_CREATE]; i++) {
            print_line(out, p->order[i]->past);
        }
        return;
    }
    buffer_printf(out, "%s%s\n", script_start, plan_functions_text);
    for (const struct plan_object *o = p->objects; o != NULL; o = o->next) {
        if (o->outcome == PLAN_CREATE || o->has_step) {
            print_definition(out, p, o);
        }
    }
    for (enum plan_stage stage = 0; stage < STAGE_COUNT; stage++) {
        print_creation(out, p, stage, true);
        print_creation(out, p, stage, false);
        print_steps(out, p, stage);
    }
    buffer_printf(out, "%s", script_end);
}
