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
    "trap '[ $? = 0 ] || echo \"The restore is incomplete. Fix the error above or remove its line, and run the script "
    "again.\" \\\n"
    "    \"If the cluster has changed, write a new script with kedgectl undelete, and read its warnings.\" >&2' EXIT\n"
    "stop() { echo \"Error: $*\" >&2; exit 1; }\n"
    "send() { printf '%s\\n' \"$objects\" | kubectl \"$@\" -f -; }\n"
    "# Never changes an existing object. If kubectl refuses one, the check $1 decides whether to go on.\n"
    "create() {\n"
    "    objects=$(cat)\n"
    "    [ -z \"$objects\" ] || send create || \"$1\"\n"
    "}\n"
    "all_exist() { send get -o name >/dev/null; }\n"
    "same_data() {\n"
    "    format='go-template={{define \"line\"}}{{.kind}}/{{.metadata.namespace}}/{{.metadata.name}}\n"
    "        {{- if ne (print .type) \"kubernetes.io/service-account-token\"}}\n"
    "        {{- range $k, $v := .data}} {{printf \"%q=%q\" $k $v}}{{end}}\n"
    "        {{- range $k, $v := .binaryData}} {{printf \"%q=%q\" $k $v}}{{end}}{{end}}{{println}}{{end}}\n"
    "        {{- range .items}}{{template \"line\" .}}{{else}}{{template \"line\" .}}{{end}}'\n"
    "    live=$(send get -o \"$format\")\n"
    "    old=$(send create --dry-run=client --validate=false -o \"$format\")\n"
    "    [ \"$live\" = \"$old\" ] || stop \"these objects exist with other data:\" \\\n"
    "        $(printf '%s\\n' \"$live\" \"$old\" | LC_ALL=C sort | uniq -u | cut -d ' ' -f 1 | uniq)\n"
    "}\n";
static const char script_end[] = "[ -z \"$failed\" ]\necho Done.\n}\n";

/* Each object is one line that starts with a brace, so none can end the here-document. */
static void print_objects(struct buffer *out, const struct plan *p, enum plan_stage stage)
{
    const size_t start = out->len;
    for (size_t i = 0; i < p->counts[PLAN_CREATE]; i++) {
        const struct plan_object *o = p->order[i];
        if (o->stage != stage || (p->script && o->made_by_step)) {
            continue;
        }
        if (p->script && out->len == start) {
            buffer_printf(out, "create %s <<'END'\n", stage == STAGE_STATE ? "same_data" : "all_exist");
        }
        json_tree_print(out, o->past);
        buffer_append(out, "\n", 1);
    }
    if (p->script && out->len > start) {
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

void plan_print(struct buffer *out, const struct plan *p)
{
    buffer_printf(out, "%s", p->script ? script_start : "");
    for (enum plan_stage stage = 0; stage < STAGE_COUNT; stage++) {
        print_objects(out, p, stage);
        if (p->script) {
            print_steps(out, p, stage);
        }
    }
    buffer_printf(out, "%s", p->script ? script_end : "");
}
