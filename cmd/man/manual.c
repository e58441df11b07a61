/* Generates the manual pages from the tables of flags and commands. */
#include "base/cli/cli_list.h"
#include "cmd/man/pages.h"
#include "cmd/man/roff.h"
#include "server/config/flags.h"
#include "server/proxy/proxy.h"
#include <ctype.h>
#include <stdio.h>

/* Prints the text as a sentence, adding a final period if it has none. */
static void print_sentence(struct buffer *out, const char *text)
{
    struct buffer sentence = {0};
    size_t len = strlen(text);
    buffer_printf(&sentence, "%s%s", text, len > 0 && text[len - 1] == '.' ? "" : ".");
    buffer_append(&sentence, "", 1);
    roff_text(out, (const char *)sentence.data);
    buffer_free(&sentence);
}

/* `choices` introduces the allowed values. */
static void print_flag(struct buffer *out, const struct cli_flag *flag, const char *value, const char *choices)
{
    struct buffer term = {0}, text = {0};
    if (flag->shorthand != 0) {
        buffer_printf(&term, "-%c, ", flag->shorthand);
    }
    buffer_printf(&term, "--%s", flag->name);
    buffer_append(&term, "", 1);
    if (*flag->help != '\0') {
        buffer_printf(&text, "%c%s.", toupper((unsigned char)flag->help[0]), flag->help + 1);
    }
    if (flag->allowed != NULL) {
        buffer_printf(&text, " %s %s.", choices, flag->allowed);
    }
    if (*flag->preset != '\0' && flag->type != CLI_BOOL) {
        buffer_printf(&text, " Default: %s.", flag->preset);
    } else if (flag->type == CLI_BOOL && strcmp(flag->preset, "true") == 0) {
        buffer_printf(&text, " Enabled unless set to false.");
    }
    buffer_printf(&text, "%s", flag->later ? " Not supported by kedge yet." : "");
    buffer_append(&text, "", 1);
    roff_entry(out, (const char *)term.data, *value == '\0' ? NULL : value, (const char *)text.data);
    buffer_free(&term);
    buffer_free(&text);
}

static void print_flags(struct buffer *out, const struct cli_flag_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        print_flag(out, list->flags[i], cli_type_name(list->flags[i]->type), "Allowed values:");
    }
}

static void print_command(struct buffer *out, const struct cli_program *program, const struct cli_command *c)
{
    struct buffer title = {0};
    struct cli_flag_list list = cli_flags_of(program, c);
    buffer_printf(&title, "%s%s%s", c->path, *c->args == '\0' ? "" : " ", c->args);
    buffer_append(&title, "", 1);
    roff_subsection(out, (const char *)title.data);
    buffer_free(&title);
    print_sentence(out, c->brief);
    if (c->about != NULL) {
        buffer_printf(out, ".PP\n");
        roff_text(out, c->about);
    }
    print_flags(out, &list);
}

static void print_commands(const struct cli_program *program, struct buffer *out)
{
    const char *group = NULL;
    for (size_t i = 0; i < program->command_count; i++) {
        const struct cli_command *c = &program->commands[i];
        if (c->group != NULL && !c->hidden && (group == NULL || strcmp(group, c->group) != 0)) {
            group = c->group;
            roff_section(out, group);
        }
        if (!c->hidden && c->run != NULL) {
            print_command(out, program, c);
        }
    }
}

static void print_exits(struct buffer *out)
{
    static const struct {
        const char *status, *meaning;
    } exits[] = {
        {"0", "Success."},
        {"1", "The command failed. The reason is printed to standard error."},
        {"2", "The connection failed."},
        {"3", "The input is invalid."},
        {"4", "A flag has an unknown value, or a feature is not supported."},
        {"5", "The command was interrupted."},
        {"128", "The arguments are invalid."},
    };
    roff_section(out, "exit status");
    for (size_t i = 0; i < sizeof exits / sizeof exits[0]; i++) {
        roff_entry(out, exits[i].status, NULL, exits[i].meaning);
    }
}

static void print_environment(struct buffer *out, const struct cli_program *program)
{
    roff_section(out, "environment");
    if (program->variables != NULL) {
        char name[64], text[256];
        snprintf(name, sizeof name, "%s_*", program->variables);
        snprintf(text, sizeof text,
                 "A global flag that is not on the command line is read from its environment variable: --write-out "
                 "from %s_WRITE_OUT.",
                 program->variables);
        roff_entry(out, name, NULL, text);
    }
    roff_entry(out, "NO_COLOR", NULL, "If set, output is not colored, even on a terminal.");
}

void pages_tool_manual(const struct cli_program *program, struct buffer *out)
{
    struct cli_flag_list globals = {0};
    char brief[128];
    size_t len = strlen(program->brief);
    cli_list_add(&globals, program->globals);
    snprintf(brief, sizeof brief, "%.*s", (int)(len > 0 && program->brief[len - 1] == '.' ? len - 1 : len),
             program->brief);
    roff_begin(out, program->name, brief);
    roff_section(out, "synopsis");
    buffer_printf(out, "\\fB%s\\fR \\fIcommand\\fR [\\fIargument\\fR ...] [\\fIflag\\fR ...]\n", program->name);
    roff_section(out, "description");
    roff_text(out, "Flags may appear anywhere, as --name value or --name=value; \"--\" ends flag parsing. A command "
                   "name may be shortened to any unique prefix.\n");
    print_commands(program, out);
    roff_section(out, "global flags");
    print_flags(out, &globals);
    print_environment(out, program);
    print_exits(out);
    roff_see_also(out, program->name);
}

static void print_server_flags(struct buffer *out)
{
    const char *section = NULL;
    for (const struct flag_info *flag = flag_table; flag < flag_table + flag_count; flag++) {
        if (flag->section == NULL) {
            continue;
        }
        if (section == NULL || strcmp(section, flag->section) != 0) {
            section = flag->section;
            roff_subsection(out, section);
        }
        /* As a string, a bool also shows its default. */
        struct cli_flag entry = {flag->name, 0, CLI_STRING, flag->preset, flag->allowed, false, flag->help};
        print_flag(out, &entry, "", "One of");
    }
}

void pages_server_manual(struct buffer *out)
{
    roff_begin(out, "kedge", "distributed key-value store, a drop-in replacement for etcd");
    roff_section(out, "synopsis");
    buffer_printf(out, "\\fBkedge\\fR [\\fIflag\\fR ...]\n.br\n\\fBkedge gateway start\\fR [\\fIflag\\fR ...]\n"
                       ".br\n\\fBkedge grpc-proxy start\\fR [\\fIflag\\fR ...]\n");
    roff_section(out, "description");
    roff_text(out, "Runs one member of a cluster. kedge has the same flags, environment variables, client API, peer "
                   "protocol, log format and snapshot format as etcd, so either can replace the other.\n");
    roff_section(out, "flags");
    print_server_flags(out);
    roff_section(out, "proxy commands");
    print_commands(&proxy_commands, out);
    roff_section(out, "environment");
    roff_entry(out, "ETCD_*", NULL,
               "A flag that is not on the command line is read from its environment variable, for example --max-wals "
               "from ETCD_MAX_WALS.");
    roff_entry(out, "KEDGE_*", NULL, "Environment variables for the flags that only kedge has.");
    roff_see_also(out, "kedge");
}
