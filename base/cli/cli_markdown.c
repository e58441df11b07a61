/* Generates a program's Markdown reference page from its command table. */
#include "base/cli/cli.h"
#include "base/cli/cli_list.h"
#include <stdio.h>

/* Outside code spans, Markdown would drop a word like <value> as an HTML tag. In a table, "|" would end the cell. */
static void print_escaped(struct buffer *out, const char *text, size_t len, bool in_table)
{
    bool in_code = false;
    for (size_t i = 0; i < len; i++) {
        if (text[i] == '`') {
            in_code = !in_code && memchr(text + i + 1, '`', len - i - 1) != NULL;
        }
        bool escape = (text[i] == '<' && !in_code) || (text[i] == '|' && in_table);
        buffer_printf(out, escape ? "\\%c" : "%c", text[i]);
    }
}

static void print_cell(struct buffer *out, const char *text)
{
    print_escaped(out, text, strlen(text), true);
}

/* A paragraph that is indented by four spaces is a code block, where a backslash would be shown as it is. */
static void print_paragraphs(struct buffer *out, const char *text)
{
    while (*text != '\0') {
        const char *end = strstr(text, "\n\n");
        size_t len = end == NULL ? strlen(text) : (size_t)(end - text) + 2;
        if (strncmp(text, "    ", 4) == 0) {
            buffer_append(out, text, len);
        } else {
            print_escaped(out, text, len, false);
        }
        text += len;
    }
}

static void print_flag_row(struct buffer *out, const struct cli_flag *flag)
{
    char shorthand[8] = "";
    if (flag->shorthand != 0) {
        snprintf(shorthand, sizeof shorthand, "`-%c`, ", flag->shorthand);
    }
    buffer_printf(out, "| %s`--%s` | %s | %s%s%s | ", shorthand, flag->name, cli_type_name(flag->type),
                  *flag->preset == '\0' ? "" : "`", flag->preset, *flag->preset == '\0' ? "" : "`");
    print_cell(out, flag->help);
    if (flag->allowed != NULL) {
        buffer_printf(out, " (");
        print_cell(out, flag->allowed);
        buffer_printf(out, ")");
    }
    buffer_printf(out, "%s |\n", flag->later ? "; not supported yet" : "");
}

static void print_flag_table(struct buffer *out, const struct cli_flag_list *list)
{
    if (list->count == 0) {
        return;
    }
    buffer_printf(out, "\n| flag | type | default | description |\n|---|---|---|---|\n");
    for (size_t i = 0; i < list->count; i++) {
        print_flag_row(out, list->flags[i]);
    }
}

static void print_command_section(struct buffer *out, const struct cli_program *program,
                                  const struct cli_command *command)
{
    struct cli_flag_list list = cli_flags_of(program, command);
    buffer_printf(out, "\n## %s\n\n    %s %s%s%s\n\n", command->path, program->name, command->path,
                  *command->args == '\0' ? "" : " ", command->args);
    print_paragraphs(out, command->brief);
    buffer_printf(out, ".\n");
    if (command->about != NULL) {
        buffer_printf(out, "\n");
        print_paragraphs(out, command->about);
        buffer_printf(out, "\n");
    }
    print_flag_table(out, &list);
}

/* Commands that are unsupported for the same reason are adjacent in the table. */
static void print_later(struct buffer *out, const struct cli_program *program)
{
    const char *reason = "";
    bool any = false;
    for (size_t i = 0; i < program->command_count; i++) {
        const struct cli_command *c = &program->commands[i];
        if (!c->later) {
            continue;
        }
        buffer_printf(out, "%s", any ? "" : "\n## Not supported yet\n\n");
        any = true;
        if (c->about != NULL && strcmp(c->about, reason) != 0) {
            reason = c->about;
            print_paragraphs(out, reason);
            buffer_printf(out, "\n\n");
        }
        buffer_printf(out, "- `%s`\n", c->path);
    }
}

void cli_print_markdown_commands(const struct cli_program *program, struct buffer *out)
{
    for (size_t i = 0; i < program->command_count; i++) {
        const struct cli_command *c = &program->commands[i];
        if (!c->hidden && c->run != NULL) {
            print_command_section(out, program, c);
        }
    }
}

void cli_print_markdown(const struct cli_program *program, struct buffer *out)
{
    struct cli_flag_list globals = {0};
    cli_list_add(&globals, program->globals);
    buffer_printf(out, "# %s\n\n%s\n\nThis page is generated from the program's command table (`%s __markdown`).\n",
                  program->name, program->brief, program->name);
    if (globals.count > 0) {
        buffer_printf(out, "\n## Global flags\n");
        if (program->variables != NULL) {
            buffer_printf(out,
                          "\nEach global flag can also be set with an environment variable: `--write-out` with "
                          "`%s_WRITE_OUT`. The command line takes precedence.\n",
                          program->variables);
        }
        print_flag_table(out, &globals);
    }
    cli_print_markdown_commands(program, out);
    print_later(out, program);
}

int cli_run_markdown(struct cli_call *call)
{
    struct buffer text = {0};
    cli_print_markdown(call->program, &text);
    fwrite(text.data, 1, text.len, stdout);
    buffer_free(&text);
    return CLI_OK;
}
