/* Sets flags from environment variables, as etcd's pkg/flags does, and notes the variables that have no effect. */
#include "base/text/gotext.h"
#include "server/config/file_keys.h"
#include "server/config/flags.h"
#include "server/config/ignored.h"
#include <ctype.h>

static const size_t NONE = (size_t)-1;

static const char *lookup(char **env, const char *name)
{
    size_t len = strlen(name);
    for (; *env != NULL; env++) {
        if (strncmp(*env, name, len) == 0 && (*env)[len] == '=') {
            return *env + len + 1;
        }
    }
    return NULL;
}

/* Handles old names such as ETCD_EXPERIMENTAL_*. A conflict with the flag is not fatal: etcd 3.7 knows neither. */
static bool take_old_variable(struct config *c, const char *variable, const char *value, struct flags_given *given,
                              const char **error)
{
    if (strncmp(variable, "ETCD_", sizeof "ETCD_" - 1) != 0) {
        return false;
    }
    char *name = arena_printf(&c->arena, "%s", variable + sizeof "ETCD_" - 1);
    const char *prefix;
    for (char *p = name; *p != '\0'; p++) {
        *p = *p == '_' ? '-' : (char)tolower((unsigned char)*p);
    }
    const struct flag_info *flag = flags_find_old(name, strlen(name), &prefix);
    bool current = flag != NULL && flags_find(flag->name, strlen(flag->name)) == flag;
    if (flag == NULL || *value == '\0' || (current && given->set[flag - flag_table])) {
        return false;
    }
    const char *wrong = flags_set_old(c, given, name, value, false);
    if (wrong != NULL) {
        *error = flags_report(given, arena_printf(&c->arena, "invalid value %s for %s: %s",
                                                  gotext_quoted(&c->arena, value), variable, wrong));
    }
    return true;
}

static const char *take_variable(struct config *c, const struct flag_info *flag, const char *variable,
                                 const char *value)
{
    const char *error = flags_set(c, flag, value);
    if (error != NULL) {
        return arena_printf(&c->arena, "invalid value %s for %s: %s", gotext_quoted(&c->arena, value), variable, error);
    }
    char *shown = arena_printf(&c->arena, "%s", value);
    flags_hide_in_value(flag->name, strlen(flag->name), shown);
    log_info("recognized and used environment variable", log_str("variable-name", variable),
             log_str("variable-value", shown));
    return NULL;
}

/* --check-config and --env-file have no variables, which could turn the start of a member into a mere check. */
static bool has_variable(const struct flag_info *flag)
{
    return flag->field != offsetof(struct config, check_config) && flag->field != offsetof(struct config, env_file);
}

/* Whether the variable applies despite a configuration file. ETCD_FORCE_NEW_CLUSTER can only turn the setting on. */
static bool counts_with_file(const struct config *c, const struct flag_info *flag)
{
    return flag->state == FLAG_OWN ||
           (flag->field == offsetof(struct config, force_new_cluster) && !c->force_new_cluster);
}

/* Returns the index in flag_table of the flag for the variable "NAME=value", or NONE. */
static size_t place_of_variable(struct arena *arena, const char *entry)
{
    size_t len = strcspn(entry, "=");
    for (size_t i = 0; i < flag_count; i++) {
        const char *variable = flags_variable(arena, &flag_table[i]);
        if (has_variable(&flag_table[i]) && strlen(variable) == len && memcmp(variable, entry, len) == 0) {
            return i;
        }
    }
    return NONE;
}

/* Returns the backup flag for the variable "ETCD_BACKUP_NAME=value", or NULL. */
static const struct flag_info *flag_of_alias(struct arena *arena, const char *entry)
{
    static const char prefix[] = "ETCD_BACKUP_";
    if (strncmp(entry, prefix, sizeof prefix - 1) != 0 || strchr(entry, '=') == NULL) {
        return NULL;
    }
    size_t place = place_of_variable(arena, arena_printf(arena, "KEDGE_BACKUP_%s", entry + sizeof prefix - 1));
    return place == NONE ? NULL : &flag_table[place];
}

const char *flags_from_backup_aliases(struct config *c, char **env, struct flags_given *given)
{
    const char *error = NULL;
    for (char **entry = env; *entry != NULL && error == NULL; entry++) {
        const struct flag_info *flag = flag_of_alias(&c->arena, *entry);
        if (flag == NULL) {
            continue;
        }
        const char *value = strchr(*entry, '=') + 1, *own = lookup(env, flags_variable(&c->arena, flag));
        const char *variable = arena_printf(&c->arena, "%.*s", (int)(value - 1 - *entry), *entry);
        if (flag->field == offsetof(struct config, backup_encrypt)) {
            given->empty_encryption |= *value == '\0';
            flags_note_unused_variable(c, given, *entry); /* an empty flag or key may override it */
        }
        if (*value == '\0') {
            continue;
        }
        if (given->set[flag - flag_table] || (own != NULL && *own != '\0')) {
            log_warn("ignored an environment variable that another setting overrides",
                     log_str("variable-name", variable));
        } else {
            error = flags_report(given, take_variable(c, flag, variable, value));
        }
    }
    return error;
}

/* entry is "NAME=value". */
static void note_unused_variable(struct config *c, struct flags_given *given, const char *entry)
{
    flags_note_unused_variable(c, given, entry);
    size_t len = strcspn(entry, "=");
    if ((strncmp(entry, "ETCD_", 5) != 0 && strncmp(entry, "KEDGE_", 6) != 0) || entry[len] != '=') {
        return;
    }
    ignored_note_variable(c, given, arena_printf(&c->arena, "%.*s", (int)len, entry), entry + len + 1);
}

/* Returns the flag that an unknown ETCD_ or KEDGE_ variable was probably meant to set, or NULL. */
static const struct flag_info *intended_flag(const char *variable)
{
    const struct flag_info *flag = ignored_guess("", strchr(variable, '_') + 1);
    const bool settable = flag != NULL && flag != &file_keys_client_allowed_cn && flag->section != NULL;
    return settable && has_variable(flag) ? flag : NULL;
}

/* etcd logs the value too, but it may be a password, as in ETCD_ROOT_PASSWORD. flag may be NULL. */
static void warn_of_unknown(struct config *c, const struct flags_given *given, const char *variable,
                            const struct flag_info *flag)
{
    if (flag == NULL) {
        log_warn("unrecognized environment variable", log_str("environment-variable", variable));
        return;
    }
    const char *key = given->file && !counts_with_file(c, flag) ? file_keys_path(flag) : NULL;
    const char *advice = key != NULL && file_keys_flag(key) == flag
                             ? arena_printf(&c->arena, "did you mean the key %s in the configuration file?", key)
                             : arena_printf(&c->arena, "did you mean %s?", flags_variable(&c->arena, flag));
    log_warn("unrecognized environment variable", log_str("environment-variable", variable), log_str("advice", advice));
}

/* A configuration file silences etcd's variables, but ETCD_SELF_HEAL was meant to be one that still counts. */
static void warn_of_wrong_prefix(struct config *c, const struct flags_given *given, const char *variable)
{
    const struct flag_info *flag = strncmp(variable, "ETCD_", 5) == 0 ? intended_flag(variable) : NULL;
    if (flag != NULL && flag->state == FLAG_OWN) {
        warn_of_unknown(c, given, variable, flag);
    }
}

static void warn_of_others(struct config *c, char **env, struct flags_given *given, bool *conflict, const char **error)
{
    for (; *env != NULL; env++) {
        bool foreign = (given->file || strncmp(*env, "ETCD_", 5) != 0) && strncmp(*env, "KEDGE_", 6) != 0;
        if (flag_of_alias(&c->arena, *env) != NULL) {
            continue;
        }
        size_t place = foreign ? NONE : place_of_variable(&c->arena, *env);
        if (place == NONE) {
            note_unused_variable(c, given, *env);
        }
        const char *variable = arena_printf(&c->arena, "%.*s", (int)strcspn(*env, "="), *env);
        if (foreign || strncmp(*env, "ETCD_VERSION=", 13) == 0) {
            warn_of_wrong_prefix(c, given, variable);
            continue;
        }
        given->empty_encryption |= strcmp(*env, "KEDGE_BACKUP_ENCRYPT=") == 0;
        if (place != NONE && given->set[place]) {
            *conflict = true;
            log_line(LOG_FATAL,
                     "conflicting environment variable is shadowed by corresponding command-line flag (either unset "
                     "environment variable or disable flag))",
                     log_str("environment-variable", variable));
        } else if (place == NONE && take_old_variable(c, variable, *env + strlen(variable) + 1, given, error)) {
            continue;
        } else if (place == NONE || (*env)[strlen(variable) + 1] == '\0') {
            warn_of_unknown(c, given, variable, place == NONE ? intended_flag(variable) : NULL);
        }
    }
}

const char *flags_file(const struct config *c, char **env)
{
    const char *variable = *c->config_file != '\0' ? NULL : lookup(env, "ETCD_CONFIG_FILE");
    return variable != NULL ? variable : c->config_file;
}

const char *flags_from_environment(struct config *c, char **env, struct flags_given *given, bool *conflict)
{
    const char *error = NULL;
    const char *version = lookup(env, "ETCD_VERSION");
    *conflict = false;
    if (version != NULL && *version != '\0' && !given->file) {
        log_warn("cannot set special environment variable", log_str("key", "ETCD_VERSION"), log_str("value", version));
    }
    warn_of_others(c, env, given, conflict, &error);
    for (size_t i = 0; i < flag_count && (!*conflict || given->keep_going); i++) {
        const struct flag_info *flag = &flag_table[i];
        const char *variable = flags_variable(&c->arena, flag);
        bool skip = given->set[i] || !has_variable(flag) || flag->field == offsetof(struct config, print_version) ||
                    (given->file && !counts_with_file(c, flag));
        const char *value = skip ? NULL : lookup(env, variable);
        if (value == NULL || *value == '\0') {
            continue;
        }
        const char *wrong = take_variable(c, flag, variable, value);
        if (wrong == NULL) {
            given->set[i] = true;
        } else {
            error = flags_report(given, wrong);
        }
    }
    return error;
}
