/* Generates the server's manual page from the flag table. */
#include "base/cli/roff.h"
#include "server/config/flags.h"
#include "server/proxy/proxy.h"
#include <ctype.h>
#include <stdio.h>

static void print_flag(struct buffer *out, const struct flag_info *flag)
{
    struct buffer text = {0};
    char term[96];
    snprintf(term, sizeof term, "--%s", flag->name);
    if (flag->help != NULL && *flag->help != '\0') {
        buffer_printf(&text, "%c%s.", toupper((unsigned char)flag->help[0]), flag->help + 1);
    }
    if (flag->allowed != NULL) {
        buffer_printf(&text, " One of %s.", flag->allowed);
    }
    if (*flag->preset != '\0') {
        buffer_printf(&text, " Default: %s.", flag->preset);
    }
    buffer_append(&text, "", 1);
    roff_entry(out, term, NULL, (const char *)text.data);
    buffer_free(&text);
}

static void print_working(struct buffer *out)
{
    const char *section = NULL;
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag_info *flag = &flag_table[i];
        if (flag->section == NULL) {
            continue;
        }
        if (section == NULL || strcmp(section, flag->section) != 0) {
            section = flag->section;
            roff_subsection(out, section);
        }
        print_flag(out, flag);
    }
}

void flags_print_man(struct buffer *out)
{
    roff_begin(out, "kedge", "distributed key-value store, a drop-in replacement for etcd");
    roff_section(out, "synopsis");
    buffer_printf(out, "\\fBkedge\\fR [\\fIflag\\fR ...]\n.br\n\\fBkedge gateway start\\fR [\\fIflag\\fR ...]\n"
                       ".br\n\\fBkedge grpc-proxy start\\fR [\\fIflag\\fR ...]\n");
    roff_section(out, "description");
    roff_text(out, "Runs one member of a cluster. kedge has the same flags, environment variables, client API, peer "
                   "protocol, log format and snapshot format as etcd, so either can replace the other.\n");
    roff_section(out, "flags");
    print_working(out);
    roff_section(out, "proxy commands");
    cli_print_man_commands(&proxy_commands, out);
    roff_section(out, "environment");
    roff_entry(out, "ETCD_*", NULL,
               "A flag that is not on the command line is read from its environment variable, for example --max-wals "
               "from ETCD_MAX_WALS.");
    roff_entry(out, "KEDGE_*", NULL, "Environment variables for the flags that only kedge has.");
    roff_see_also(out, "kedge");
}
