/* Generates docs/reference/kedge.md from the flag table. */
#include "base/text/yaml.h"
#include "cmd/man/pages.h"
#include "server/config/flags.h"
#include "server/proxy/proxy.h"

static void print_flag(struct buffer *out, const struct flag_info *flag)
{
    static const char *const types[] = {
        [FLAG_STRING] = "string",
        [FLAG_BOOL] = "bool",
        [FLAG_INT] = "number",
        [FLAG_UINT] = "number",
        [FLAG_UINT32] = "number",
        [FLAG_DURATION] = "duration",
        [FLAG_URLS] = "URLs",
        [FLAG_ORIGINS] = "URLs or `*`",
        [FLAG_STRINGS] = "list",
        [FLAG_ENUM] = "choice",
        [FLAG_ENUMS] = "list of choices",
        [FLAG_GATES] = "Name=bool",
        [FLAG_IGNORED] = "ignored",
    };
    static const char *const agreements[] = {
        [FLAG_MAY_DIFFER] = "", [FLAG_SHOULD_AGREE] = "should", [FLAG_MUST_AGREE] = "must"};
    struct cli_flag row = {.name = flag->name, .preset = flag->preset, .help = flag->help};
    cli_print_markdown_flag(&row, types[flag->type], agreements[flag->agreement], out);
}

static void print_sections(struct buffer *out)
{
    const char *section = NULL;
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag_info *flag = &flag_table[i];
        if (flag->section == NULL || flag->state == FLAG_NO_EFFECT) {
            continue;
        }
        if (section != flag->section) {
            section = flag->section;
            buffer_printf(out,
                          "\n## %s\n\n"
                          "| flag | type | default | agree | description |\n"
                          "|---|---|---|---|---|\n",
                          section);
        }
        print_flag(out, flag);
    }
}

static void print_gates(struct buffer *out)
{
    buffer_printf(out, "\n## Feature gates\n\n"
                       "Set feature gates with `--feature-gates=Name=true,Other=false`. You can repeat the flag. The "
                       "last value for a name wins.\n\n"
                       "| gate | default | description |\n"
                       "|---|---|---|\n");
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
        "`--config-file FILE` (or `ETCD_CONFIG_FILE`) reads a YAML or JSON file with etcd's keys. With a configuration "
        "file,\n"
        "etcd's flags and environment variables are ignored, except that `--force-new-cluster` and "
        "`ETCD_FORCE_NEW_CLUSTER` can turn\n"
        "that setting on. kedge's own flags still apply, and you can also set them in the file.\n\n"
        "```yaml\n"
        "name: m1\n"
        "data-dir: /var/lib/etcd\n"
        "listen-client-urls: http://127.0.0.1:2379,http://10.0.0.1:2379   # one comma-separated string\n"
        "auto-compaction-retention: 8\n"
        "quota-backend-bytes: 8GiB\n"
        "corrupt-check-time: 1h\n"
        "log-outputs: [stderr]                                            # lists: log-outputs, cipher-suites, "
        "allowed-*\n"
        "peer-transport-security:\n"
        "  cert-file: /etc/etcd/peer.crt\n"
        "  key-file: /etc/etcd/peer.key\n"
        "```\n\n"
        "Each key has the same name as its flag, except in the sections `client-transport-security`,\n"
        "`peer-transport-security`, `socket-options` and `discovery-config`. Unknown keys are ignored with a warning,\n"
        "which suggests a similar key.\n\n"
        "- A duration can have a unit: `500ms`, `30s`, `1h30m`. A plain number means nanoseconds, unless the flag's "
        "description\n"
        "  names another unit, as for `election-timeout`.\n"
        "- A size can have a unit: `KiB`, `MiB`, `GiB` and `TiB` are powers of 1024, and `KB`, `MB`, `GB` and `TB` of "
        "1000.\n"
        "  The `B` is optional in `8Gi` and `8G`. etcd refuses units, so use plain numbers in a file that it must read "
        "too.\n"
        "- Anchors, aliases, tags and merge keys (`<<: *tls`) work as in etcd. Put `<<` first in its map, because it "
        "overrides\n"
        "  the keys above it.\n"
        "- The case of a key does not matter. Only the first YAML document counts.\n"
        "- If a key is repeated, the last value wins. Unlike in etcd, an empty value does not erase an earlier one, "
        "and\n"
        "  repeated sections are combined.\n"
        "- Unlike etcd, kedge accepts a number where it expects a string, and uses it as written.\n"
        "- A file can have up to 128 KiB. With aliases expanded, it can have %d levels, %d keys and values, and %zu "
        "MiB of text.\n",
        YAML_MAX_DEPTH, YAML_MAX_NODES, YAML_MAX_TEXT_BYTES >> 20);
}

static void print_security_settings(struct buffer *out)
{
    buffer_printf(
        out, "\n## Security settings that would have no effect\n\n"
             "etcd ignores the settings below. kedge refuses to start, and the error says what to change.\n\n"
             "| setting | example |\n"
             "|---|---|\n"
             "| a misspelled or misplaced key | `client-cert-auth` at the top level, or `trusted_ca_file` in a TLS "
             "section |\n"
             "| a key after the first YAML document, or above a merge key that overrides it | `client-cert-auth: true` "
             "above `<<: *open` |\n"
             "| a misspelled variable | `ETCD_CLIENT_CERT_AUHT`, `ETCD_AUDIT_LOG` |\n"
             "| an etcd flag or variable next to a configuration file | `--config-file FILE --client-cert-auth` |\n"
             "| a file given with the obsolete flag `--config` | `--config=etcd.yaml` instead of "
             "`--config-file=etcd.yaml` |\n"
             "| a restriction on certificates with auto TLS | `--auto-tls --trusted-ca-file FILE` |\n"
             "| a CRL or allowed names, when no certificate is requested | `--peer-cert-allowed-cn` without "
             "`--peer-trusted-ca-file` |\n"
             "| client certificate authentication, when no URL uses TLS and other hosts can connect | "
             "`--client-cert-auth --listen-client-urls http://0.0.0.0:2379` |\n\n"
             "The first four rows apply to client certificate authentication, CA files, CRLs, allowed names, "
             "`cipher-suites`,\n"
             "`tls-min-version`, `cors`, `host-whitelist`, `enable-grpc-gateway`, `auth-token`, `auth-token-ttl`, "
             "`bcrypt-cost`,\n"
             "`discovery-cacert`, `discovery-insecure-transport`, `audit`, `audit-log` and `audit-strict`. The member "
             "still starts if\n"
             "the ignored value is the default, or if the member already has the same or a stricter setting.\n\n"
             "An `http` URL never asks for a certificate. If it is on loopback or next to an `https` URL, kedge logs "
             "etcd's warning\n"
             "and starts.\n");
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
    buffer_printf(out, "\n## Flags that have no effect\n\n"
                       "kedge accepts these etcd flags and validates their values. The setting either does not exist "
                       "in kedge or is fixed.\n\n"
                       "| flag | reason |\n"
                       "|---|---|\n");
    for (size_t i = 0; i < flag_count; i++) {
        if (flag_table[i].state == FLAG_NO_EFFECT) {
            buffer_printf(out, "| `--%s` | %s |\n", flag_table[i].name, flag_table[i].help);
        }
    }
    buffer_printf(out, "\nThe `--experimental-` flag names of etcd 3.6 and earlier still work and log a warning.\n");
    buffer_printf(out,
                  "\n## Flags that etcd removed\n\n"
                  "kedge accepts these flags of etcd 3.5 and 3.6 with a warning, and refuses other values on the "
                  "command line.\nIn a variable or a configuration file, other values only cause a warning, except "
                  "that a v2 proxy is refused.\n\n");
    flags_print_removed(out);
}

void pages_server_reference(struct buffer *out)
{
    buffer_printf(
        out, "# kedge: flags\n\n"
             "kedge has etcd's flags, with the same names, defaults and environment variables. For example, "
             "`ETCD_MAX_WALS` applies if\n"
             "`--max-wals` is not set. The variables for kedge's own flags start with `KEDGE_`. kedge strips a "
             "carriage return, spaces or\n"
             "quotes around a value and logs a warning. They typically come from files edited on Windows or from "
             "Docker's `--env-file`.\n"
             "This page is generated from the flag table (run the unit test `config_test` with `UPDATE_DOCS=1`).\n\n"
             "The column \"agree\" marks the settings that [members compare](findings.md#settings-that-must-agree).\n");
    print_sections(out);
    print_gates(out);
    print_file(out);
    print_security_settings(out);
    print_backup_settings(out);
    print_moot(out);
    cli_print_markdown_commands(&proxy_commands, out);
}
