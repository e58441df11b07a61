/* Reads --config-file, with etcd's keys, nesting and types (beside.md, "Configuration file"). Each key maps to a
 * flag. Its value is converted to text and parsed as that flag's value. */
#include "base/net/address.h"
#include "server/config/flags.h"
#include "server/config/yaml.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define MAX_FILE_BYTES ((size_t)128 << 10)

/* Maps that keys stand in, and the struct of etcd's that an error names. */
static const struct section {
    const char *path, *owner;
} sections[] = {
    {"client-transport-security", "securityConfig.configJSON"},
    {"peer-transport-security", "securityConfig.configJSON"},
    {"ClientTLSInfo", "TLSInfo.Config"},
    {"PeerTLSInfo", "TLSInfo.Config"},
    {"socket-options", "SocketOpts.Config"},
    {"discovery-config", "DiscoveryConfig.Config"},
    {"discovery-config.client", "ConfigSpec.Config"},
    {"discovery-config.client.secure", "SecureConfig.Config"},
    {"discovery-config.client.auth", "AuthConfig.Config"},
};

/* Keys in sections; at the top a key has its flag's name. */
static const struct key {
    const char *path, *flag;
} keys[] = {
    {"client-transport-security.cert-file", "cert-file"},
    {"client-transport-security.key-file", "key-file"},
    {"client-transport-security.client-cert-file", "client-cert-file"},
    {"client-transport-security.client-key-file", "client-key-file"},
    {"client-transport-security.client-cert-auth", "client-cert-auth"},
    {"client-transport-security.trusted-ca-file", "trusted-ca-file"},
    {"client-transport-security.auto-tls", "auto-tls"},
    {"client-transport-security.allowed-hostname", "client-cert-allowed-hostname"},
    {"peer-transport-security.cert-file", "peer-cert-file"},
    {"peer-transport-security.key-file", "peer-key-file"},
    {"peer-transport-security.client-cert-file", "peer-client-cert-file"},
    {"peer-transport-security.client-key-file", "peer-client-key-file"},
    {"peer-transport-security.client-cert-auth", "peer-client-cert-auth"},
    {"peer-transport-security.trusted-ca-file", "peer-trusted-ca-file"},
    {"peer-transport-security.auto-tls", "peer-auto-tls"},
    {"peer-transport-security.allowed-cn", "peer-cert-allowed-cn"},
    {"peer-transport-security.allowed-hostname", "peer-cert-allowed-hostname"},
    {"peer-transport-security.skip-client-san-verification", "peer-skip-client-san-verification"},
    {"ClientTLSInfo.CRLFile", "client-crl-file"},
    {"PeerTLSInfo.CRLFile", "peer-crl-file"},
    {"socket-options.reuse-port", "socket-reuse-port"},
    {"socket-options.reuse-address", "socket-reuse-address"},
    {"discovery-config.token", "discovery-token"},
    {"discovery-config.client.endpoints", "discovery-endpoints"},
    {"discovery-config.client.dial-timeout", "discovery-dial-timeout"},
    {"discovery-config.client.request-timeout", "discovery-request-timeout"},
    {"discovery-config.client.keepalive-time", "discovery-keepalive-time"},
    {"discovery-config.client.keepalive-timeout", "discovery-keepalive-timeout"},
    {"discovery-config.client.secure.cert", "discovery-cert"},
    {"discovery-config.client.secure.key", "discovery-key"},
    {"discovery-config.client.secure.cacert", "discovery-cacert"},
    {"discovery-config.client.secure.insecure-transport", "discovery-insecure-transport"},
    {"discovery-config.client.secure.insecure-skip-tls-verify", "discovery-insecure-skip-tls-verify"},
    {"discovery-config.client.auth.username", "discovery-user"},
    {"discovery-config.client.auth.password", "discovery-password"},
};

/* Flags that etcd takes on the command line alone. */
static const char *const no_keys[] = {"config-file", "version", "discovery-fallback", "raft-read-timeout",
                                      "raft-write-timeout"};

/* The one key without a flag. */
static const struct flag_info client_allowed_cn = {
    "allowed-cn", FLAG_STRINGS, FLAG_WORKS, "", NULL, offsetof(struct config, client_tls.allowed_cn), NULL, NULL};

struct reading {
    struct config *config;
    struct flags_given *given;
    size_t line; /* of what was looked at last */
    struct yaml_file file;
};

/* --- which flag a key is ------------------------------------------------------------------------------------------ */

static const struct section *find_section(const char *path)
{
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        if (strcasecmp(path, sections[i].path) == 0) {
            return &sections[i];
        }
    }
    return NULL;
}

static const struct flag_info *find_top(const char *path)
{
    for (size_t i = 0; i < sizeof no_keys / sizeof no_keys[0]; i++) {
        if (strcasecmp(path, no_keys[i]) == 0) {
            return NULL;
        }
    }
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (strcasecmp(path, keys[i].flag) == 0) {
            return NULL; /* its key stands in a section */
        }
    }
    for (size_t i = 0; i < flag_count; i++) {
        if (strcasecmp(path, flag_table[i].name) == 0 && flag_table[i].type != FLAG_IGNORED) {
            return &flag_table[i];
        }
    }
    return NULL;
}

static const struct flag_info *find_flag(const char *path)
{
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (strcasecmp(path, keys[i].path) == 0) {
            return flags_find(keys[i].flag, strlen(keys[i].flag));
        }
    }
    if (strcasecmp(path, "client-transport-security.allowed-cn") == 0) {
        return &client_allowed_cn;
    }
    return strchr(path, '.') == NULL ? find_top(path) : NULL;
}

/* --- a value as the flag's text ----------------------------------------------------------------------------------- */

/* What a flag's key takes, the name of that in Go, and for who has written something else. */
struct type {
    enum yaml_kind kind;
    const char *name, *right;
};

static struct type type_of(const struct flag_info *flag)
{
    switch (flag->type) {
    case FLAG_BOOL:
        return (struct type){YAML_TRUTH, "bool", "true or false, without quotes"};
    case FLAG_DURATION:
        return (struct type){YAML_NUMBER, "time.Duration", "nanoseconds as a number: 7000000000 for 7s"};
    case FLAG_INT:
        return (struct type){YAML_NUMBER, strcmp(flag->name, "quota-backend-bytes") == 0 ? "int64" : "int",
                             "an integer without quotes"};
    case FLAG_UINT:
        return (struct type){YAML_NUMBER, strncmp(flag->name, "snapshot-c", 10) == 0 ? "uint64" : "uint",
                             "a non-negative integer without quotes"};
    case FLAG_UINT32:
        return (struct type){YAML_NUMBER, "uint32", "an integer from 0 to 4294967295, without quotes"};
    case FLAG_STRINGS:
        if (strcmp(flag->name, "host-whitelist") != 0) {
            return (struct type){YAML_LIST, "[]string", "a list such as [a, b]"};
        }
        break;
    case FLAG_ENUMS:
        return (struct type){YAML_TEXT, "config.V2DeprecationEnum", "a string"};
    default:
        break;
    }
    return (struct type){YAML_TEXT, "string", "a string; quote numbers, and separate multiple values with commas"};
}

static const char *kind_name(const struct yaml_value *value)
{
    static const char *const names[] = {
        [YAML_NULL] = "null",   [YAML_TRUTH] = "bool", [YAML_NUMBER] = "number",
        [YAML_TEXT] = "string", [YAML_LIST] = "array", [YAML_MAP] = "object",
    };
    return names[value->kind];
}

/* "configYAML.Config.name": as etcd's error names a key. */
static const char *field_name(struct arena *arena, const char *path, const struct flag_info *flag)
{
    const char *dot = strrchr(path, '.');
    if (dot != NULL) {
        const struct section *section = find_section(arena_printf(arena, "%.*s", (int)(dot - path), path));
        return arena_printf(arena, "%s.%s", section->owner, path);
    }
    bool apart = flag->type == FLAG_URLS || flag->type == FLAG_ORIGINS || flag->type == FLAG_GATES ||
                 strcmp(flag->name, "host-whitelist") == 0;
    apart = apart && strcmp(flag->name, "listen-metrics-urls") != 0;
    return arena_printf(arena, "configYAML.%s.%s", apart ? "configJSON" : "Config", path);
}

static const char *wrong_kind(struct arena *arena, const char *path, const struct flag_info *flag,
                              const struct yaml_value *value)
{
    struct type type = type_of(flag);
    bool number = type.kind == YAML_NUMBER && value->kind == YAML_NUMBER;
    return arena_printf(arena,
                        "error unmarshaling JSON: while decoding JSON: json: cannot unmarshal %s%s%s into Go struct "
                        "field %s of type %s (expected %s)",
                        kind_name(value), number ? " " : "", number ? value->text : "", field_name(arena, path, flag),
                        type.name, type.right);
}

/* "a,b"; NULL = one of them is no text, which *wrong is then. */
static const char *joined(struct reading *r, const struct yaml_value *list, struct yaml_value *wrong)
{
    struct buffer text = {0};
    const char *none, *copy = NULL;
    size_t i = 0;
    while (yaml_item(&r->file, list, i, &none, wrong) && wrong->kind == YAML_TEXT) {
        buffer_printf(&text, "%s%s", i++ == 0 ? "" : ",", wrong->text);
    }
    if (!yaml_item(&r->file, list, i, &none, wrong)) {
        copy = arena_printf(&r->config->arena, "%.*s", (int)text.len, (const char *)text.data);
    }
    buffer_free(&text);
    return copy;
}

/* etcd says what is wrong with a URL on stderr, without a log line. */
static const char *refused(struct arena *arena, const struct flag_info *flag, const char *path,
                           const struct yaml_value *value, const char *error)
{
    if (flag->type == FLAG_URLS) {
        return arena_printf(arena, "unexpected error setting up %s: %s", flag->name, error);
    }
    if (flag->type == FLAG_GATES) {
        return error;
    }
    return type_of(flag).kind == YAML_NUMBER ? wrong_kind(arena, path, flag, value)
                                             : arena_printf(arena, "%s: %s", path, error);
}

/* No etcd reads kedge's own keys, so they also take what the command line takes: 30s for a duration, 7 for a text. NULL = the
 * value is not of that kind. */
static const char *own_text(const struct flag_info *flag, const struct yaml_value *value)
{
    if (flag->state != FLAG_OWN) {
        return NULL;
    }
    if (value->kind == YAML_NUMBER && flag->type == FLAG_STRING) {
        return (const char *)value->node->data.scalar.value; /* as it was written: 010 is not 8 */
    }
    return value->kind == YAML_TEXT ? value->text : NULL;
}

static const char *take(struct reading *r, const char *path, const struct flag_info *flag,
                        const struct yaml_value *value)
{
    struct arena *arena = &r->config->arena;
    struct yaml_value wrong = *value;
    bool given = flag->state == FLAG_OWN && r->given->set[flag - flag_table];
    r->given->empty_encryption |= flag->field == offsetof(struct config, backup_encrypt) && *value->text == '\0';
    if (value->kind == YAML_NULL || given) {
        return NULL;
    }
    const char *own = own_text(flag, value);
    if (own != NULL) {
        const char *error = flags_set(r->config, flag, own);
        return error == NULL ? NULL : arena_printf(arena, "%s: %s", path, error);
    }
    bool whole = value->text[strspn(value->text, "-0123456789")] == '\0';
    const char *text = value->kind != type_of(flag).kind || (value->kind == YAML_NUMBER && !whole) ? NULL
                       : value->kind == YAML_LIST    ? joined(r, value, &wrong)
                       : flag->type == FLAG_DURATION ? arena_printf(arena, "%sns", value->text)
                                                     : value->text;
    if (text == NULL) {
        return wrong_kind(arena, path, flag, &wrong);
    }
    const char *error = flags_set(r->config, flag, text);
    return error == NULL ? NULL : refused(arena, flag, path, value, error);
}

/* --- the file ----------------------------------------------------------------------------------------------------- */

static const char *take_map(struct reading *r, const char *above, const struct yaml_value *map);

static const char *take_old(struct reading *r, const char *path, const struct yaml_value *value)
{
    bool plain = value->kind == YAML_TRUTH || value->kind == YAML_NUMBER || value->kind == YAML_TEXT;
    const char *prefix = NULL;
    const struct flag_info *flag = plain ? flags_find_old(path, strlen(path), &prefix) : NULL;
    if (flag == NULL) {
        log_warn("unknown key in the configuration file", log_str("key", path));
        flags_note_unknown_key(r->config, r->given, path);
        return NULL;
    }
    const char *unit = flag->type == FLAG_DURATION && value->kind == YAML_NUMBER ? "ns" : "";
    const char *text = arena_printf(&r->config->arena, "%s%s", value->text, unit);
    const char *error = flags_set_old(r->config, r->given, path, text);
    return error == NULL ? NULL : arena_printf(&r->config->arena, "%s: %s", path, error);
}

static const char *take_key(struct reading *r, const char *path, const struct yaml_value *value)
{
    const struct section *section = find_section(path);
    if (section != NULL && value->kind == YAML_NULL) {
        return strcmp(section->path, "peer-transport-security") == 0 ? "invalid peer-transport-security" : NULL;
    }
    if (section != NULL && value->kind == YAML_MAP) {
        return take_map(r, path, value);
    }
    if (section != NULL) {
        return arena_printf(&r->config->arena, "%s: expected a map, not a %s", path, kind_name(value));
    }
    const struct flag_info *flag = find_flag(path);
    return flag != NULL ? take(r, path, flag, value) : take_old(r, path, value);
}

static const char *take_map(struct reading *r, const char *above, const struct yaml_value *map)
{
    const char *key, *error = NULL;
    struct yaml_value value;
    for (size_t i = 0; error == NULL && yaml_item(&r->file, map, i, &key, &value); i++) {
        r->line = value.node->start_mark.line + 1;
        error = take_key(r, arena_printf(&r->config->arena, "%s%s%s", above, *above == '\0' ? "" : ".", key), &value);
    }
    return error;
}

/* What looks like a blank and is none, or came along when the text was copied from a page: the parser's words don't lead there. */
static const char *strange_line(struct arena *arena, struct bytes text)
{
    for (size_t line = 1; text.len > 0; line++) {
        const uint8_t *end = memchr(text.data, '\n', text.len);
        size_t len = end == NULL ? text.len : (size_t)(end + 1 - text.data), blanks = 0;
        while (blanks < len && text.data[blanks] == ' ') {
            blanks++;
        }
        const char *what =
            blanks < len && text.data[blanks] == '\t'     ? "begins with a tab: indent YAML with spaces"
            : memmem(text.data, len, "\u00a0", 2) != NULL ? "has a no-break space instead of a normal space"
            : bytes_has_prefix(text, bytes_str("```"))    ? "is a Markdown code fence, not part of the configuration"
                                                          : NULL;
        if (what != NULL) {
            return arena_printf(arena, "line %zu %s", line, what);
        }
        text = bytes_skip(text, len);
    }
    return "";
}

const char *flags_from_text(struct config *c, const char *path, struct bytes text, struct flags_given *given)
{
    struct reading r = {.config = c, .given = given, .line = 1};
    const char *error = yaml_parse(&r.file, &c->arena, text);
    if (error != NULL) {
        log_warn("failed to read the configuration file", log_str("path", path),
                 log_str("advice", strange_line(&c->arena, text)));
        return error;
    }
    if (r.file.root.kind == YAML_MAP) {
        error = take_map(&r, "", &r.file.root);
    } else if (r.file.root.kind == YAML_NULL) {
        log_warn("the configuration file is empty", log_str("path", path));
    } else {
        error = arena_printf(&c->arena,
                             "error unmarshaling JSON: while decoding JSON: json: cannot unmarshal %s into Go value of "
                             "type embed.configYAML (expected a map: NAME: VALUE)",
                             kind_name(&r.file.root));
    }
    yaml_close(&r.file);
    flags_note_file(c, given, text);
    if (error != NULL) { /* a line of its own: the one with the error is etcd's */
        log_warn("invalid configuration file", log_str("path", path), log_uint("line", r.line));
    }
    return error;
}

const char *flags_from_file(struct config *c, const char *path, struct flags_given *given)
{
    FILE *stream = fopen(path, "re");
    if (stream == NULL) {
        return arena_printf(&c->arena, "open %s: %s", path, address_error(errno));
    }
    struct buffer text = {0};
    text.len = fread(buffer_reserve(&text, MAX_FILE_BYTES + 1), 1, MAX_FILE_BYTES + 1, stream);
    int reason = ferror(stream) != 0 ? errno : 0;
    fclose(stream);
    const char *error =
        reason != 0 ? arena_printf(&c->arena, "read %s: %s", path, address_error(reason))
        : text.len > MAX_FILE_BYTES
            ? arena_printf(&c->arena, "%s exceeds the maximum size of a configuration file (128 KiB)", path)
            : flags_from_text(c, path, buffer_bytes(&text), given);
    buffer_free(&text);
    return error;
}
