/* docs/reference/kedge.md, from the table of flags. */
#include "server/config/flags.h"
#include "server/proxy/proxy.h"

static void print_flag(struct buffer *out, const struct flag_info *flag)
{
    static const char *const types[] = {
        [FLAG_STRING] = "text",     [FLAG_BOOL] = "bool",     [FLAG_INT] = "number",    [FLAG_UINT] = "number",
        [FLAG_UINT32] = "number",   [FLAG_DURATION] = "time", [FLAG_URLS] = "URLs",     [FLAG_ORIGINS] = "URLs or `*`",
        [FLAG_STRINGS] = "texts",   [FLAG_ENUM] = "one of",   [FLAG_ENUMS] = "some of", [FLAG_GATES] = "Name=bool",
        [FLAG_IGNORED] = "nothing",
    };
    const char *quote = *flag->preset == '\0' ? "" : "`";
    buffer_printf(out, "| `--%s` | %s | %s%s%s | %s |\n", flag->name, types[flag->type], quote, flag->preset, quote,
                  flag->help);
}

static void print_sections(struct buffer *out)
{
    const char *section = NULL;
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag_info *flag = &flag_table[i];
        if (flag->section == NULL || flag->state == FLAG_MOOT) {
            continue;
        }
        if (section != flag->section) {
            section = flag->section;
            buffer_printf(out, "\n## %s\n\n| flag | value | default | |\n|---|---|---|---|\n", section);
        }
        print_flag(out, flag);
    }
}

static void print_gates(struct buffer *out)
{
    buffer_printf(out,
                  "\n## Feature gates\n\n`--feature-gates=Name=true,Other=false`. Several flags add up, and the last "
                  "value of a name counts.\n\n| gate | default | |\n|---|---|---|\n");
    for (int i = 0; i < GATE_COUNT; i++) {
        const struct gate_info *gate = &gates_table[i];
        buffer_printf(out, "| `%s` | %s | %s |\n", gate->name, gate->preset ? "on" : "off", gate->help);
    }
}

static void print_file(struct buffer *out)
{
    buffer_printf(
        out,
        "\n## Configuration file\n\n"
        "`--config-file FILE` (or `ETCD_CONFIG_FILE`) reads YAML or JSON with etcd's keys. etcd's flags and variables\n"
        "don't count beside it; kedge's own do, and may stand in the file too.\n\n"
        "```yaml\n"
        "name: m1\n"
        "data-dir: /var/lib/etcd\n"
        "listen-client-urls: http://127.0.0.1:2379,http://10.0.0.1:2379   # several values are one text\n"
        "auto-compaction-retention: \"8\"                                   # numbers are texts only in quotes\n"
        "corrupt-check-time: 3600000000000                                # times are nanoseconds\n"
        "log-outputs: [stderr]                                            # lists: log-outputs, cipher-suites, "
        "allowed-*\n"
        "peer-transport-security:\n"
        "  cert-file: /etc/etcd/peer.crt\n"
        "  key-file: /etc/etcd/peer.key\n"
        "```\n\n"
        "A key has its flag's name, but for those in the sections `client-transport-security`,\n"
        "`peer-transport-security`, `socket-options` and `discovery-config`. Unknown keys are ignored with a "
        "warning.\n"
        "kedge's own keys also take values as the command line does: `backup-log: 30s`, `backup-keep: 7`.\n");
}

static void print_backup_settings(struct buffer *out)
{
    buffer_printf(
        out, "\n## Misspelled backup settings\n\n"
             "`ETCD_BACKUP_*` variables work like `KEDGE_BACKUP_*`, also with `--config-file`. The flag, the `KEDGE_`\n"
             "variable and the key in the file all override them.\n\n"
             "A member that has `--backup-dir` but no `--backup-encrypt` refuses to start if it finds one of these:\n\n"
             "- an unknown `KEDGE_` or `ETCD_` variable, or an unknown key, with `backup` or `crypt` in its name;\n"
             "- an age public key in such a variable of any name, or anywhere in the configuration file outside of "
             "comments.\n\n"
             "An empty `--backup-encrypt` turns encryption off and logs a warning. In a script, write\n"
             "`--backup-encrypt=\"${KEY:?}\"` so that an unset variable is an error.\n");
}

static void print_moot(struct buffer *out)
{
    buffer_printf(out, "\n## Taken without effect\n\nTheir values are checked. What they set in etcd does not exist in "
                       "kedge, or is always so.\n\n| flag | why |\n|---|---|\n");
    for (size_t i = 0; i < flag_count; i++) {
        if (flag_table[i].state == FLAG_MOOT) {
            buffer_printf(out, "| `--%s` | %s |\n", flag_table[i].name, flag_table[i].help);
        }
    }
    buffer_printf(out, "\nNames with `--experimental-`, as flags had them until etcd 3.6, work with a warning.\n");
}

void flags_print_markdown(struct buffer *out)
{
    buffer_printf(
        out, "# kedge: flags\n\n"
             "The flags are etcd's, with its names, defaults and variables: `--max-wals` is `ETCD_MAX_WALS`, used if\n"
             "the flag is not given. kedge's own begin with `KEDGE_`. A carriage return, blanks or quotes around a "
             "value are\n"
             "cut off with a warning: files with variables come so from Windows, and through docker's `--env-file`.\n"
             "This page is made from the table of flags (`UPDATE_DOCS=1` with the unit test `config_test`).\n");
    print_sections(out);
    print_gates(out);
    print_file(out);
    print_backup_settings(out);
    print_moot(out);
    cli_print_markdown_commands(&proxy_commands, out);
}
