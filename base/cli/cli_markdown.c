/* Generates a program's Markdown reference page from its command table. */
#include "base/check.h"
#include "base/cli/cli.h"
#include "base/cli/cli_list.h"
#include <stdio.h>

#define SHARED_COMMANDS_MIN 3 /* a flag that this many commands have is described only once */
#define SAME_AS "(same as "

static bool is_documented(const struct cli_command *command)
{
    return !command->hidden && command->run != NULL;
}

/* A brief that ends in "(same as PROGRAM)" leaves the details to that program's page. Returns "PROGRAM)" or NULL. */
static const char *same_as(const struct cli_command *command)
{
    const char *mark = strstr(command->brief, SAME_AS);
    return mark == NULL ? NULL : mark + strlen(SAME_AS);
}

static struct cli_flag_list documented_flags(const struct cli_program *program, const struct cli_command *command)
{
    return cli_flags_of(program, is_documented(command) && same_as(command) == NULL ? command : NULL);
}

static bool has_flag(const struct cli_flag_list *list, const struct cli_flag *flag)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct cli_flag *other = list->flags[i];
        if (strcmp(other->name, flag->name) == 0 && strcmp(other->preset, flag->preset) == 0 &&
            strcmp(other->help, flag->help) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_shared(const struct cli_program *program, const struct cli_flag *flag)
{
    int count = 0;
    for (size_t i = 0; i < program->command_count; i++) {
        struct cli_flag_list list = documented_flags(program, &program->commands[i]);
        count += has_flag(&list, flag);
    }
    return count >= SHARED_COMMANDS_MIN;
}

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

void cli_print_markdown_flag(const struct cli_flag *flag, const char *type, const char *extra, struct buffer *out)
{
    const char *quote = *flag->preset == '\0' ? "" : "`";
    buffer_printf(out, "| ");
    if (flag->shorthand != 0) {
        buffer_printf(out, "`-%c`, ", flag->shorthand);
    }
    buffer_printf(out, "`--%s` | %s | %s%s%s | ", flag->name, type, quote, flag->preset, quote);
    if (extra != NULL) {
        buffer_printf(out, "%s | ", extra);
    }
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
        cli_print_markdown_flag(list->flags[i], cli_type_name(list->flags[i]->type), NULL, out);
    }
}

static void print_shared_flags(struct buffer *out, const struct cli_program *program)
{
    struct cli_flag_list shared = {0};
    for (size_t i = 0; i < program->command_count; i++) {
        struct cli_flag_list list = documented_flags(program, &program->commands[i]);
        for (size_t k = 0; k < list.count; k++) {
            if (!has_flag(&shared, list.flags[k]) && is_shared(program, list.flags[k])) {
                CHECK(shared.count < sizeof shared.flags / sizeof shared.flags[0]);
                shared.flags[shared.count++] = list.flags[k];
            }
        }
    }
    if (shared.count > 0) {
        buffer_printf(out, "\n## Shared flags\n\nEach command names those that it accepts.\n");
        print_flag_table(out, &shared);
    }
}

static void print_command_flags(struct buffer *out, const struct cli_program *program,
                                const struct cli_command *command)
{
    struct cli_flag_list list = documented_flags(program, command), own = {0};
    bool any_shared = false;
    for (size_t i = 0; i < list.count; i++) {
        if (is_shared(program, list.flags[i])) {
            buffer_printf(out, "%s `--%s`", any_shared ? "," : "\n[Shared flags](#shared-flags):", list.flags[i]->name);
            any_shared = true;
        } else {
            own.flags[own.count++] = list.flags[i];
        }
    }
    buffer_printf(out, "%s", any_shared ? ".\n" : "");
    print_flag_table(out, &own);
}

static void print_command_section(struct buffer *out, const struct cli_program *program,
                                  const struct cli_command *command)
{
    buffer_printf(out, "\n## %s\n\n    %s %s%s%s\n\n", command->path, program->name, command->path,
                  *command->args == '\0' ? "" : " ", command->args);
    print_paragraphs(out, command->brief);
    buffer_printf(out, ".\n");
    const char *other = same_as(command);
    if (other != NULL) {
        buffer_printf(out, "See [its description and flags](%.*s.md#", (int)strcspn(other, ")"), other);
        for (const char *c = command->path; *c != '\0'; c++) {
            buffer_printf(out, "%c", *c == ' ' ? '-' : *c);
        }
        buffer_printf(out, ").\n");
    } else if (command->about != NULL) {
        buffer_printf(out, "\n");
        print_paragraphs(out, command->about);
        buffer_printf(out, "\n");
    }
    print_command_flags(out, program, command);
}

void cli_print_markdown_commands(const struct cli_program *program, struct buffer *out)
{
    print_shared_flags(out, program);
    for (size_t i = 0; i < program->command_count; i++) {
        const struct cli_command *c = &program->commands[i];
        if (is_documented(c)) {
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
}

int cli_run_markdown(struct cli_call *call)
{
    struct buffer text = {0};
    cli_print_markdown(call->program, &text);
    fwrite(text.data, 1, text.len, stdout);
    buffer_free(&text);
    return CLI_OK;
}
