/* Reads --config-file, with etcd's keys, nesting and types (beside.md, "Configuration file"). Each key maps to a
 * flag. Its value is converted to text and parsed as that flag's value. */
#include "base/buffer_move.h"
#include "base/net/address.h"
#include "base/text/yaml.h"
#include "server/config/file_keys.h"
#include "server/config/ignored.h"
#include "server/config/units.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define MAX_FILE_BYTES ((size_t)128 << 10)
#define MAX_KEY_SHOWN 200

struct reading {
    struct config *config;
    struct flags_given *given;
    size_t line; /* of the current key */
};

/* --- converting a value to the flag's syntax ---------------------------------------------------------------------- */

/* The YAML type of a flag's key, its name in Go, and advice for the error message. */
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
        return (struct type){YAML_NUMBER, "time.Duration", units_expected(flag)};
    case FLAG_INT:
        return (struct type){YAML_NUMBER, strcmp(flag->name, "quota-backend-bytes") == 0 ? "int64" : "int",
                             "an integer without quotes"};
    case FLAG_UINT:
        return (struct type){YAML_NUMBER, strncmp(flag->name, "snapshot-c", 10) == 0 ? "uint64" : "uint",
                             "a non-negative integer without quotes"};
    case FLAG_UINT32:
        return (struct type){YAML_NUMBER, "uint32", "an integer from 0 to 4294967295, without quotes"};
    case FLAG_STRINGS:
        if (file_keys_takes_list(flag)) {
            return (struct type){YAML_LIST, "[]string", "a list such as [a, b]"};
        }
        break;
    case FLAG_ENUMS:
        return (struct type){YAML_TEXT, "config.V2DeprecationEnum", "a string"};
    default:
        break;
    }
    return (struct type){YAML_TEXT, "string",
                         "a string; quote words such as yes and no, and separate multiple values with commas"};
}

static const char *kind_name(const struct yaml_value *value)
{
    static const char *const names[] = {
        [YAML_NULL] = "null",   [YAML_TRUTH] = "bool", [YAML_NUMBER] = "number",
        [YAML_TEXT] = "string", [YAML_LIST] = "array", [YAML_MAP] = "object",
    };
    return names[value->kind];
}

/* Returns a key's name as etcd's errors print it, such as "configYAML.Config.name". */
static const char *field_name(struct arena *arena, const char *path, const struct flag_info *flag)
{
    const char *dot = strrchr(path, '.');
    if (dot != NULL) {
        const char *owner = file_keys_section(arena_printf(arena, "%.*s", (int)(dot - path), path));
        return arena_printf(arena, "%s.%s", owner, path);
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
    const char *units = units_expected(flag);
    bool number = type.kind == YAML_NUMBER && value->kind == YAML_NUMBER;
    return arena_printf(arena,
                        "error unmarshaling JSON: while decoding JSON: json: cannot unmarshal %s%s%s into Go struct "
                        "field %s of type %s (expected %s)",
                        kind_name(value), number ? " " : "", number ? value->text : "", field_name(arena, path, flag),
                        type.name, units != NULL ? arena_printf(arena, "%s without quotes", units) : type.right);
}

/* Returns a scalar's text, or a list's items separated by commas. */
static const char *joined(struct arena *arena, const struct yaml_value *value)
{
    if (value->kind != YAML_LIST) {
        return value->written;
    }
    struct buffer text = {0};
    for (size_t i = 0; i < value->count; i++) {
        buffer_printf(&text, "%s%s", i == 0 ? "" : ",", value->items[i].value->written);
    }
    return buffer_move_text(&text, arena);
}

/* Words the error for an invalid value as etcd does. (etcd prints a URL error to stderr, without a log line.) */
static const char *refused(struct arena *arena, const struct flag_info *flag, const char *path,
                           const struct yaml_value *value, const char *error)
{
    if (flag->type == FLAG_URLS) {
        return arena_printf(arena, "unexpected error setting up %s: %s", flag->name, error);
    }
    if (flag->type == FLAG_GATES) {
        return error;
    }
    if (value->kind == YAML_NUMBER && type_of(flag).kind == YAML_NUMBER) {
        return wrong_kind(arena, path, flag, value);
    }
    const char *units = units_expected(flag);
    return units != NULL ? arena_printf(arena, "%s: parse error: expected %s without quotes", path, units)
                         : arena_printf(arena, "%s: %s", path, error);
}

static const char *nul_error(struct arena *arena, const char *path)
{
    return arena_printf(arena, "%s: the value contains a NUL character", path);
}

static const char *take_list(struct config *c, const char *path, const struct flag_info *flag,
                             const struct yaml_value *list)
{
    const char **names = arena_alloc(&c->arena, (list->count + 1) * sizeof *names);
    for (size_t i = 0; i < list->count; i++) {
        const struct yaml_value *item = list->items[i].value;
        if (item->kind != YAML_TEXT && item->kind != YAML_NUMBER && item->kind != YAML_NULL) {
            return wrong_kind(&c->arena, path, flag, item);
        }
        if (item->has_nul) {
            return nul_error(&c->arena, path);
        }
        names[i] = item->written;
    }
    const char *text = joined(&c->arena, list);
    if (list->count == 1 && *text == '\0' && strstr(flag->name, "allowed-") != NULL) {
        return arena_printf(&c->arena, "%s: the only name is empty; list the names to allow, or use [] to allow all",
                            path);
    }
    if (list->count > 0 && strstr(flag->name, "allowed-cn") != NULL) { /* a common name may contain a comma */
        *(struct string_list *)((char *)c + flag->field) = flags_sorted_strings(names, list->count);
        return NULL;
    }
    return flags_set(c, flag, list->count == 0 ? flag->preset : text);
}

/* In a file, but not on the command line, etcd takes these values to mean the default. */
static bool means_default(const struct flag_info *flag, const char *text)
{
    if (strcmp(flag->name, "initial-cluster-state") == 0 || strcmp(flag->name, "host-whitelist") == 0) {
        return *text == '\0';
    }
    return strcmp(flag->name, "v2-deprecation") == 0 ||
           (strcmp(flag->name, "self-signed-cert-validity") == 0 && strcmp(text, "0") == 0);
}

/* Returns a scalar in the flag's syntax, or NULL if it has the wrong type. */
static const char *flag_text(struct arena *arena, const struct flag_info *flag, const struct yaml_value *value)
{
    enum yaml_kind wanted = type_of(flag).kind;
    if (value->kind == YAML_NUMBER && wanted == YAML_TEXT) {
        return value->written; /* keep the spelling: the token 010 must not become 8 */
    }
    if (value->kind == YAML_NUMBER && wanted == YAML_NUMBER) {
        bool whole = value->text[strspn(value->text, "-0123456789")] == '\0';
        return whole ? arena_printf(arena, "%s%s", value->text, flag->type == FLAG_DURATION ? "ns" : "") : NULL;
    }
    const char *converted = value->kind == YAML_TEXT ? units_convert(arena, flag, value->text) : NULL;
    if (converted != NULL) {
        return converted;
    }
    /* etcd never reads kedge's own keys, so they also take the command line's syntax. */
    return value->kind == wanted || (value->kind == YAML_TEXT && flag->state == FLAG_OWN) ? value->text : NULL;
}

static const char *take(struct reading *r, const char *path, const struct flag_info *flag,
                        const struct yaml_value *value)
{
    struct arena *arena = &r->config->arena;
    bool given = flag->state == FLAG_OWN && r->given->set[flag - flag_table];
    r->given->empty_encryption |= flag->field == offsetof(struct config, backup_encrypt) && *value->text == '\0';
    if (value->kind == YAML_NULL || given) {
        return NULL;
    }
    if (value->kind == YAML_LIST && type_of(flag).kind == YAML_LIST) {
        return take_list(r->config, path, flag, value);
    }
    const char *text = flag_text(arena, flag, value);
    if (text == NULL || value->has_nul) {
        return text == NULL ? wrong_kind(arena, path, flag, value) : nul_error(arena, path);
    }
    const char *error = flags_set(r->config, flag, means_default(flag, text) ? flag->preset : text);
    return error == NULL ? NULL : refused(arena, flag, path, value, error);
}

/* --- keys that have no effect ------------------------------------------------------------------------------------- */

static const char *path_of(struct arena *arena, const char *above, const char *key)
{
    return arena_printf(arena, "%.*s%s%.*s", MAX_KEY_SHOWN, above, *above == '\0' ? "" : ".", MAX_KEY_SHOWN, key);
}

/* Without the space after the colon, "password:secret" is one key. The log gets only the part before the value. */
static const char *name_in(struct arena *arena, const char *key)
{
    return arena_printf(arena, "%.*s", (int)strcspn(key, ":= "), key);
}

static bool asks_for_nothing(const struct yaml_value *value)
{
    return value->count == 0 && (*value->text == '\0' || strcmp(value->text, "false") == 0);
}

/* Notes the security settings in an item that has no effect, at any depth. */
static void note_ignored(struct reading *r, const char *above, const struct yaml_item *item, const char *where)
{
    struct arena *arena = &r->config->arena;
    const char *name = name_in(arena, item->key), *path = path_of(arena, above, name);
    const char *attached = item->key + strlen(name);
    bool is_template = item->value->aliased && !item->alias && file_keys_section(above) == NULL;
    if (is_template && !ignored_is_tls_section(name)) {
        return; /* a YAML anchor takes effect where its alias is used */
    }
    if (ignored_protects(ignored_guess(above, name))) {
        const char *value = *attached != '\0' && item->value->kind == YAML_NULL ? attached + strspn(attached, ":= ")
                            : item->value->kind == YAML_MAP && item->value->count > 0 ? "a map"
                                                                                      : joined(arena, item->value);
        ignored_note_key(r->config, r->given, above, name, value,
                         arena_printf(arena, "the key %s in line %zu%s", path, item->line, where));
    }
    for (size_t i = 0; i < item->value->count; i++) {
        note_ignored(r, *name == '\0' ? above : path, &item->value->items[i], where);
    }
}

static bool contains_any(const char *text, const char *const *words)
{
    while (*words != NULL && strcasestr(text, *words) == NULL) {
        words++;
    }
    return *words != NULL;
}

/* Does an unknown key in a section about TLS or credentials sound like a restriction? */
static bool sounds_restrictive(const char *section, const char *name)
{
    static const char *const sections[] = {"security", "TLSInfo", ".secure", ".auth", NULL};
    static const char *const restrictions[] = {"allow",  "auth",   "trust",       "verif",      "requir", "revo",
                                               "mutual", "cacert", "server-name", "servername", "token",  NULL};
    static const char *const relaxations[] = {"skip", "insecure", NULL};
    return contains_any(section, sections) && contains_any(name, restrictions) && !contains_any(name, relaxations);
}

const char *flags_intended_key(struct arena *arena, const char *above, const char *name)
{
    const char *path = file_keys_nearest(above, name, false);
    if (path != NULL) {
        return path;
    }
    const struct flag_info *flag = ignored_guess(above, name);
    path = flag == NULL ? file_keys_nearest(above, name, true) : NULL;
    flag = path == NULL ? flag : file_keys_flag(path);
    return flag == NULL ? path : file_keys_meant(arena, flag, above, name);
}

static const char *take_unknown(struct reading *r, const char *above, const struct yaml_item *item)
{
    struct arena *arena = &r->config->arena;
    const char *name = name_in(arena, item->key), *path = path_of(arena, above, name);
    if (sounds_restrictive(above, name) && !asks_for_nothing(item->value) &&
        !ignored_protects(ignored_guess(above, name))) {
        return arena_printf(
            arena,
            "the key %s in line %zu is not supported, and ignoring it could weaken security: correct or remove it",
            path, item->line);
    }
    const char *intended = flags_intended_key(arena, above, name);
    if (intended == NULL || strcasecmp(intended, path) == 0) {
        log_warn("unknown key in the configuration file", log_str("key", path));
    } else {
        log_warn("unknown key in the configuration file", log_str("key", path),
                 log_str("advice", arena_printf(arena, "did you mean %s?", intended)));
    }
    flags_note_unknown_key(r->config, r->given, path);
    note_ignored(r, above, item, "");
    return NULL;
}

static void note_other_documents(struct reading *r, const struct yaml_value *documents)
{
    for (size_t i = 0; i < documents->count; i++) {
        const struct yaml_item *document = &documents->items[i];
        if (document->value->kind != YAML_NULL) {
            log_warn("ignored a YAML document after the first one in the configuration file",
                     log_uint("line", document->line));
            note_ignored(r, "", document, " (after the first YAML document)");
        }
    }
}

/* --- the file ----------------------------------------------------------------------------------------------------- */

static const char *take_map(struct reading *r, const char *above, const struct yaml_value *map);

static const char *take_old(struct reading *r, const char *path, const struct flag_info *flag,
                            const struct yaml_value *value)
{
    const char *unit = flag->type == FLAG_DURATION && value->kind == YAML_NUMBER ? "ns" : "";
    const char *text = units_convert(&r->config->arena, flag, value->text);
    text = text != NULL ? text : arena_printf(&r->config->arena, "%s%s", value->text, unit);
    const char *error = flags_set_old(r->config, r->given, path, text, false);
    return error == NULL ? NULL : arena_printf(&r->config->arena, "%s: %s", path, error);
}

static const char *take_section(struct reading *r, const char *path, const struct yaml_value *value)
{
    if (value->kind == YAML_NULL) {
        return strcmp(path, "peer-transport-security") == 0 ? "invalid peer-transport-security" : NULL;
    }
    return value->kind == YAML_MAP
               ? take_map(r, path, value)
               : arena_printf(&r->config->arena, "%s: expected a map, not a %s", path, kind_name(value));
}

static const char *take_item(struct reading *r, const char *above, const struct yaml_item *item)
{
    const struct yaml_value *value = item->value;
    const char *path = path_of(&r->config->arena, above, item->key), *prefix;
    const struct flag_info *flag = file_keys_flag(path);
    bool section = file_keys_section(path) != NULL;
    if (item->overridden != NULL && (section || flag != NULL)) {
        const char *what = arena_printf(&r->config->arena, "the key %s above a merge key (<<) that overrides it", path);
        const struct yaml_item lost = {.key = item->key, .value = item->overridden, .line = item->line, .alias = true};
        log_warn("a merge key (<<) overrides a key above it in the configuration file", log_str("key", path));
        if (section) {
            note_ignored(r, above, &lost, " (a merge key overrides its section)");
        } else {
            ignored_note(r->config, r->given, flag, joined(&r->config->arena, lost.value), what);
        }
    }
    if (section || flag != NULL) {
        return section ? take_section(r, path, value) : take(r, path, flag, value);
    }
    bool scalar = value->kind == YAML_TRUTH || value->kind == YAML_NUMBER || value->kind == YAML_TEXT;
    flag = scalar ? flags_find_old(path, strlen(path), &prefix) : NULL;
    return flag != NULL ? take_old(r, path, flag, value) : take_unknown(r, above, item);
}

/* A key can appear in two spellings that differ in case. Only the last string may be applied, because feature gates would
 * add up, and an empty list of URLs would keep the earlier one. */
static bool is_superseded(const struct yaml_value *map, size_t place)
{
    const struct yaml_item *item = &map->items[place];
    const struct flag_info *flag = item->value->kind == YAML_TEXT ? file_keys_flag(item->key) : NULL;
    for (size_t i = place + 1; flag != NULL && (flag->type == FLAG_GATES || flag->type == FLAG_URLS) && i < map->count;
         i++) {
        if (map->items[i].value->kind == YAML_TEXT && strcasecmp(item->key, map->items[i].key) == 0) {
            return true;
        }
    }
    return false;
}

/* Old names come first, so that a current name wins over an old one that etcd would ignore. */
static const char *take_map(struct reading *r, const char *above, const struct yaml_value *map)
{
    const char *error = NULL, *prefix;
    for (int old = 1; old >= 0; old--) {
        for (size_t i = 0; error == NULL && i < map->count; i++) {
            const struct yaml_item *item = &map->items[i];
            if ((flags_find_old(item->key, strlen(item->key), &prefix) != NULL) == old && !is_superseded(map, i)) {
                r->line = item->line;
                error = take_item(r, above, item);
                if (error != NULL && r->given->keep_going) {
                    error =
                        flags_report(r->given, arena_printf(&r->config->arena, "line %zu of the configuration file: %s",
                                                            item->line, error));
                }
            }
        }
    }
    return error;
}

const char *flags_from_text(struct config *c, const char *path, struct bytes text, struct flags_given *given)
{
    struct reading r = {.config = c, .given = given, .line = 1};
    struct yaml_file file;
    const char *error = yaml_parse(&file, &c->arena, text);
    if (error != NULL) {
        log_warn("failed to read the configuration file", log_str("path", path),
                 log_str("advice", yaml_strange_line(&c->arena, text)));
        return error;
    }
    if (file.root->kind == YAML_MAP) {
        error = take_map(&r, "", file.root);
    } else if (file.root->kind == YAML_NULL) {
        log_warn("the configuration file is empty", log_str("path", path));
    } else {
        error = arena_printf(&c->arena,
                             "error unmarshaling JSON: while decoding JSON: json: cannot unmarshal %s into Go value of "
                             "type embed.configYAML (expected a map: NAME: VALUE)",
                             kind_name(file.root));
    }
    note_other_documents(&r, file.rest);
    flags_note_file(c, given, text);
    if (error != NULL) { /* logged separately, so that the error line stays the same as etcd's */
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
    c->config_text = buffer_move_bytes(&text, &c->arena);
    return error;
}
