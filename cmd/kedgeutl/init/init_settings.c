/* Reads, compares and formats lists of server settings. */
#include "cmd/kedgeutl/init/init_settings.h"

#include "base/buffer_move.h"
#include "base/text/gotext.h"
#include "base/text/yaml_scalar.h"
#include "server/config/file_keys.h"
#include "server/config/units.h"
#include <inttypes.h>
#include <strings.h>

const struct init_setting *init_settings_find(const struct init_settings *settings, const char *path)
{
    for (size_t i = 0; i < settings->count; i++) {
        if (strcasecmp(settings->items[i].path, path) == 0) {
            return &settings->items[i];
        }
    }
    return NULL;
}

const char *init_settings_text(const struct init_settings *settings, const char *path)
{
    const struct init_setting *setting = init_settings_find(settings, path);
    return setting == NULL ? "" : setting->text;
}

void init_settings_put(struct arena *arena, struct init_settings *settings, struct init_setting setting)
{
    const struct init_setting *found = init_settings_find(settings, setting.path);
    if (found != NULL) {
        settings->items[found - settings->items] = setting;
        return;
    }
    if ((settings->count & (settings->count - 1)) == 0) { /* the capacity is a power of two */
        struct init_setting *items = arena_alloc(arena, (2 * settings->count + 1) * sizeof *items);
        for (size_t i = 0; i < settings->count; i++) {
            items[i] = settings->items[i];
        }
        settings->items = items;
    }
    settings->items[settings->count++] = setting;
}

void init_settings_put_all(struct arena *arena, struct init_settings *settings, const struct init_settings *more)
{
    for (size_t i = 0; i < more->count; i++) {
        init_settings_put(arena, settings, more->items[i]);
    }
}

/* --- values ------------------------------------------------------------------------------------------------------- */

const struct flag_info *init_settings_flag(const char *path)
{
    const char *prefix;
    const struct flag_info *flag = file_keys_flag(path);
    return flag != NULL ? flag : flags_find_old(path, strlen(path), &prefix);
}

static void print_value(struct arena *arena, struct buffer *out, const struct yaml_value *value)
{
    if (value->kind != YAML_LIST && value->kind != YAML_MAP) {
        const bool is_text = value->kind == YAML_TEXT || value->kind == YAML_NULL;
        buffer_printf(out, "%s", is_text ? init_yaml_word(arena, value->text) : value->written);
        return;
    }
    buffer_printf(out, value->kind == YAML_LIST ? "[" : "{");
    for (size_t i = 0; i < value->count; i++) {
        buffer_printf(out, "%s", i == 0 ? "" : ", ");
        if (value->kind == YAML_MAP) {
            buffer_printf(out, "%s: ", init_yaml_word(arena, value->items[i].key));
        }
        print_value(arena, out, value->items[i].value);
    }
    buffer_printf(out, value->kind == YAML_LIST ? "]" : "}");
}

/* etcd reads neither units nor numbers in quotes. An invalid value stays as it is, for the server's check. */
static const char *server_spelling(struct arena *arena, const struct flag_info *flag, const char *text)
{
    const enum flag_type type = flag->type;
    if (type != FLAG_BOOL && type != FLAG_INT && type != FLAG_UINT && type != FLAG_UINT32 && type != FLAG_DURATION) {
        return gotext_quoted(arena, text);
    }
    struct yaml_value plain = {0};
    if (yaml_scalar(arena, bytes_str(text), NULL, true, &plain) &&
        (plain.kind == YAML_NUMBER || plain.kind == YAML_TRUTH)) {
        return plain.text;
    }
    int64_t ns;
    if (type == FLAG_DURATION && gotext_duration(arena, text, &ns) == NULL &&
        (ns == 0 || (ns > 0 && flag->state != FLAG_OWN))) {
        return arena_printf(arena, "%" PRId64, ns);
    }
    const char *number = type == FLAG_DURATION ? NULL : units_convert(arena, flag, text);
    return number != NULL ? number : gotext_quoted(arena, text);
}

static struct init_setting setting_of(struct arena *arena, const char *path, const struct yaml_value *value)
{
    struct buffer out = {0};
    print_value(arena, &out, value);
    const char *written = buffer_move_text(&out, arena);
    const struct flag_info *flag = init_settings_flag(path);
    const bool converts = flag != NULL && (value->kind == YAML_TEXT || value->kind == YAML_NUMBER);
    return (struct init_setting){.path = path,
                                 .value = converts ? server_spelling(arena, flag, value->written) : written,
                                 .written = written,
                                 .text = value->written};
}

static struct init_setting setting_of_text(struct arena *arena, const char *path, const char *text)
{
    const struct flag_info *flag = init_settings_flag(path);
    const struct yaml_value scalar = {.kind = YAML_TEXT, .text = text, .written = text};
    struct yaml_item item = {.value = &scalar};
    const struct yaml_value list = {.kind = YAML_LIST, .written = "", .items = &item, .count = *text != '\0'};
    return setting_of(arena, path, flag != NULL && file_keys_takes_list(flag) ? &list : &scalar);
}

void init_settings_put_text(struct arena *arena, struct init_settings *settings, const char *path, const char *text)
{
    init_settings_put(arena, settings, setting_of_text(arena, path, text));
}

/* --- comparing ---------------------------------------------------------------------------------------------------- */

static struct init_setting default_of(struct arena *arena, const char *path)
{
    const struct flag_info *flag = init_settings_flag(path);
    return setting_of_text(arena, path, flag == NULL || flag->preset == NULL ? "" : flag->preset);
}

bool init_settings_have(struct arena *arena, const struct init_settings *settings, const struct init_setting *setting)
{
    const struct init_setting *found = init_settings_find(settings, setting->path);
    return strcmp(found != NULL ? found->value : default_of(arena, setting->path).value, setting->value) == 0;
}

struct init_settings init_settings_changes(struct arena *arena, const struct init_settings *from,
                                           const struct init_settings *to)
{
    struct init_settings all = {0}, changes = {0};
    for (size_t i = 0; i < from->count; i++) {
        init_settings_put(arena, &all, default_of(arena, from->items[i].path));
    }
    init_settings_put_all(arena, &all, to);
    for (size_t i = 0; i < all.count; i++) {
        if (!init_setting_is_derived(all.items[i].path) && !init_settings_have(arena, from, &all.items[i])) {
            init_settings_put(arena, &changes, all.items[i]);
        }
    }
    return changes;
}

/* --- reading and formatting --------------------------------------------------------------------------------------- */

bool init_settings_is_replaceable(const char *path, const char *text)
{
    return strcmp(path, "backup-keep") == 0 && text != NULL && strcmp(text, INIT_BACKUP_KEEP) == 0;
}

static const char *read_section(struct arena *arena, const char *above, const struct yaml_value *map, bool strict,
                                struct init_settings *out)
{
    const char *error = NULL;
    for (size_t i = 0; error == NULL && i < map->count; i++) {
        const struct yaml_item *item = &map->items[i];
        const char *path = arena_printf(arena, "%s%s", above, item->key);
        if (item->value->kind == YAML_MAP && file_keys_section(path) != NULL) {
            error = read_section(arena, arena_printf(arena, "%s.", path), item->value, strict, out);
        } else if (strict && init_settings_find(out, path) != NULL &&
                   !init_settings_is_replaceable(path, init_settings_text(out, path))) {
            error = arena_printf(arena, "line %zu: %s is set twice; keep one", item->line, path);
        } else if (item->value->kind != YAML_NULL) {
            struct init_setting setting = setting_of(arena, path, item->value);
            setting.line = item->line;
            init_settings_put(arena, out, setting);
        } else if (strict) {
            error = arena_printf(arena, "line %zu: the setting has no value; give it one, or remove it", item->line);
        }
    }
    return error;
}

const char *init_settings_read(struct arena *arena, const struct yaml_value *map, bool strict,
                               struct init_settings *out)
{
    return read_section(arena, "", map, strict, out);
}

static const char *spelled(struct arena *arena, const struct init_setting *setting, enum init_spelling spelling)
{
    if (spelling != INIT_WITHOUT_SECRETS) {
        return spelling == INIT_FOR_SERVER ? setting->value : setting->written;
    }
    const struct flag_info *flag = init_settings_flag(setting->path);
    const char *name = flag == NULL ? "" : flag->name;
    char *hidden = arena_printf(arena, "%s", setting->text);
    flags_hide_in_value(name, strlen(name), hidden);
    return strcmp(hidden, setting->text) == 0 ? setting->written : gotext_quoted(arena, hidden);
}

/* Prints the settings whose paths start with `above`. A section takes the place of its first setting. */
static void print_section(struct arena *arena, struct buffer *out, const struct init_settings *settings, bool *printed,
                          const char *above, int indent, enum init_spelling spelling)
{
    for (size_t i = 0; i < settings->count; i++) {
        const struct init_setting *setting = &settings->items[i];
        if (printed[i] || strncasecmp(setting->path, above, strlen(above)) != 0) {
            continue;
        }
        const char *key = setting->path + strlen(above);
        const int len = (int)strcspn(key, ".");
        const char *section = arena_printf(arena, "%s%.*s", above, len, key);
        if (key[len] == '.' && file_keys_section(section) != NULL) {
            buffer_printf(out, "%*s%.*s:\n", indent, "", len, key);
            print_section(arena, out, settings, printed, arena_printf(arena, "%s.", section), indent + 2, spelling);
        } else {
            buffer_printf(out, "%*s%s: %s\n", indent, "", init_yaml_word(arena, key),
                          spelled(arena, setting, spelling));
            printed[i] = true;
        }
    }
}

const char *init_settings_format(struct arena *arena, const struct init_settings *settings, int indent,
                                 enum init_spelling spelling)
{
    struct buffer out = {0};
    print_section(arena, &out, settings, arena_zalloc(arena, settings->count + 1), "", indent, spelling);
    return buffer_move_text(&out, arena);
}
