/* Prints a plan for kubectl or for a shell. */
#include "cmd/kedgectl/undelete/objects/plan.h"

/* The braces keep a shell from running a script that was cut short. */
static const char script_start[] =
    "#!/bin/sh\n"
    "# Restores deleted objects in kubectl's current context. This file may contain Secrets.\n"
    "{\n"
    "set -e\n"
    "failed=\n"
    "trap 'exit 1' TERM\n"
    "trap '[ $? = 0 ] || echo \"The restore is incomplete. Fix the error above, or remove that line from the script,\" "
    "\\\n"
    "    \"and run it again.\" >&2' EXIT\n"
    "# Never changes an existing object. Fails if one is still missing, so that nothing starts without its state.\n"
    "create() {\n"
    "    objects=$(cat)\n"
    "    [ -z \"$objects\" ] || printf '%s\\n' \"$objects\" | kubectl create -f - ||\n"
    "        printf '%s\\n' \"$objects\" | kubectl get -f - -o name >/dev/null\n"
    "}\n";
static const char script_end[] = "[ -z \"$failed\" ]\necho Done.\n}\n";

/* Each object is one line that starts with a brace, so none can end the here-document. */
static void print_objects(struct buffer *out, const struct plan *p, enum plan_stage stage, bool script)
{
    const size_t start = out->len;
    for (size_t i = 0; i < p->counts[PLAN_CREATE]; i++) {
        const struct plan_object *o = p->order[i];
        if (o->stage != stage || (script && o->made_by_step)) {
            continue;
        }
        if (script && out->len == start) {
            buffer_printf(out, "create <<'END'\n");
        }
        json_tree_print(out, o->past);
        buffer_append(out, "\n", 1);
    }
    if (script && out->len > start) {
        buffer_printf(out, "END\n");
    }
}

static void print_steps(struct buffer *out, const struct plan *p, enum plan_stage stage)
{
    for (const struct plan_note *note = p->notes; note != NULL; note = note->next) {
        if (note->command == NULL || note->stage != stage) {
            continue;
        }
        if (note->unless != NULL) {
            buffer_printf(out, "%s || ", note->unless);
        }
        buffer_printf(out, "%s\n", note->command);
    }
}

void plan_print(struct buffer *out, const struct plan *p, bool script)
{
    buffer_printf(out, "%s", script ? script_start : "");
    for (enum plan_stage stage = 0; stage < STAGE_COUNT; stage++) {
        print_objects(out, p, stage, script);
        if (script) {
            print_steps(out, p, stage);
        }
    }
    buffer_printf(out, "%s", script ? script_end : "");
}
