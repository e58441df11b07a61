/* Sets global flags from environment variables, as etcd's pkg/flags does. */
#include "base/cli/cli.h"
#include "base/log.h"
#include "base/text/typos.h"
#include <ctype.h>

static const char *variable_of(struct arena *arena, const char *prefix, const char *flag)
{
    char *name = arena_printf(arena, "%s_%s", prefix, flag);
    for (char *p = name; *p != '\0'; p++) {
        *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
    }
    return name;
}

static struct cli_value *value_of_variable(struct cli_call *call, const char *name, size_t len)
{
    for (size_t i = 0; i < call->value_count; i++) {
        const char *variable = variable_of(&call->arena, call->program->variables, call->values[i].flag->name);
        if (call->values[i].inherited && strlen(variable) == len && memcmp(variable, name, len) == 0) {
            return &call->values[i];
        }
    }
    return NULL;
}

static bool is_known(const char *const *known, const char *name)
{
    for (; known != NULL && *known != NULL; known++) {
        if (strcmp(*known, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Like etcdctl, ignores an invalid value. Unlike etcdctl, logs a warning. */
static void take_variable(struct cli_call *call, struct cli_value *value, const char *name, const char *text)
{
    struct cli_value fresh = {.flag = value->flag, .inherited = value->inherited, .from_variable = true};
    const char *error = cli_assign(&call->arena, &fresh, text);
    if (error != NULL) {
        log_warn("ignored environment variable with an invalid value", log_str("environment-variable", name),
                 log_str("error", error));
        return;
    }
    *value = fresh;
}

/* ETCDCTL_API=3 is obsolete, but many guides still set it, so it causes no warning. */
static bool is_version(const char *entry)
{
    return strcmp(entry, "ETCDCTL_API=3") == 0;
}

/* A misspelled variable may hold a password. Only the obsolete ETCDCTL_API is shown as etcdctl shows it. */
static void warn_of_unknown(struct cli_call *call, const char *name, const char *entry)
{
    const char *prefix = call->program->variables, *shown = strcmp(name, "ETCDCTL_API") == 0 ? entry : name;
    const char *intended = NULL;
    size_t fewest = SIZE_MAX;
    for (const struct cli_value *value = call->values; value < call->values + call->value_count; value++) {
        const size_t typos = value->inherited ? typos_count(name + strlen(prefix), value->flag->name) : SIZE_MAX;
        if (typos < fewest) {
            intended = variable_of(&call->arena, prefix, value->flag->name);
            fewest = typos;
        }
    }
    if (intended == NULL) {
        log_warn("unrecognized environment variable", log_str("environment-variable", shown));
    } else {
        log_warn("unrecognized environment variable", log_str("environment-variable", shown),
                 log_str("advice", arena_printf(&call->arena, "did you mean %s?", intended)));
    }
}

/* A flag overrides its variable, which may be set for a whole shell session. etcdctl exits if both are set. */
void cli_take_variables(struct cli_call *call, const char *const *known)
{
    size_t prefix = strlen(call->program->variables);
    for (char **entry = call->env; *entry != NULL; entry++) {
        size_t len = strcspn(*entry, "=");
        if (strncmp(*entry, call->program->variables, prefix) != 0 || (*entry)[prefix] != '_' || (*entry)[len] == 0) {
            continue;
        }
        const char *name = arena_printf(&call->arena, "%.*s", (int)len, *entry), *text = *entry + len + 1;
        struct cli_value *value = value_of_variable(call, name, len);
        if (value != NULL && !value->given && *text != '\0') {
            take_variable(call, value, name, text);
        } else if (value == NULL && !is_known(known, name) && !is_version(*entry)) {
            warn_of_unknown(call, name, *entry);
        }
    }
}

void cli_take_variables_of(struct cli_call *call, const char *prefix, const char *const *flags)
{
    for (struct cli_value *value = call->values; value < call->values + call->value_count; value++) {
        if (value->given || !is_known(flags, value->flag->name)) {
            continue;
        }
        const char *name = variable_of(&call->arena, prefix, value->flag->name);
        const size_t len = strlen(name);
        for (char **entry = call->env; *entry != NULL; entry++) {
            if (strncmp(*entry, name, len) == 0 && (*entry)[len] == '=' && (*entry)[len + 1] != '\0') {
                take_variable(call, value, name, *entry + len + 1);
            }
        }
    }
}

bool cli_reject_unsupported(const struct cli_call *call)
{
    for (size_t i = 0; i < call->value_count; i++) {
        const struct cli_value *value = &call->values[i];
        bool preset = value->flag->type == CLI_BOOL ? value->truth == (strcmp(value->flag->preset, "true") == 0)
                                                    : strcmp(value->text, value->flag->preset) == 0;
        if (value->flag->later && !preset) {
            cli_fail(CLI_BAD_FEATURE, "--%s: not supported by kedge yet", value->flag->name);
            return false;
        }
    }
    return true;
}
