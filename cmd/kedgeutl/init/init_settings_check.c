/* Validates a member's settings with the server's own code, and finds the line that an error is about. */
#include "base/text/redact.h"
#include "cmd/kedgeutl/init/init_settings.h"
#include "server/config/file_keys.h"
#include "snapshot/s3/object_url.h"
#include <strings.h>

bool init_setting_is_derived(const char *path)
{
    return strcasecmp(path, "name") == 0 || strcasecmp(path, "initial-cluster") == 0 ||
           strcasecmp(path, "initial-cluster-state") == 0;
}

bool init_setting_is_address(const char *path)
{
    return strcasecmp(path, "listen-client-urls") == 0 || strcasecmp(path, "advertise-client-urls") == 0 ||
           strcasecmp(path, "listen-peer-urls") == 0 || strcasecmp(path, "initial-advertise-peer-urls") == 0;
}

const char *init_settings_backup_problem(struct arena *arena, const struct init_settings *settings)
{
    const char *where = init_settings_text(settings, "backup-dir"), *data = init_settings_text(settings, "data-dir");
    if (*where == '\0') {
        return NULL;
    }
    if (strncmp(where, "s3://", 5) == 0) {
        struct object_url url;
        const char *error = object_url_parse(arena, where, &url);
        if (error != NULL && strcmp(redact_url(arena, where), where) != 0) { /* the error may quote a secret */
            return "the URL has credentials or an unknown parameter; put credentials into each member's kedge.env";
        }
        return error;
    }
    if (where[0] != '/') {
        return "the destination must be an absolute path on the members' hosts, or s3://BUCKET/PREFIX";
    }
    if (*data != '\0' && init_path_is_within(where, data)) {
        return "the destination is in the data directory, so the backups would be lost with the data";
    }
    return NULL;
}

static const char *server_problem(struct arena *arena, const struct init_settings *settings)
{
    struct config config;
    struct arena scratch = {0};
    const char *error =
        config_load_text(&config, bytes_str(init_settings_format(&scratch, settings, 0, INIT_FOR_SERVER)));
    if (error != NULL) {
        error = arena_printf(arena, "%s", error);
    } else if (config.force_new_cluster) {
        error = "it would remove the other members at every start; pass it as a flag, once";
    }
    config_free(&config);
    arena_free(&scratch);
    return error;
}

/* The server's errors have no line. The cause is a setting without which the error is gone, or at least another one. */
static const struct init_setting *cause_of(struct arena *arena, const struct init_settings *settings, const char *error)
{
    struct init_settings rest = {0};
    init_settings_put_all(arena, &rest, settings);
    rest.count--;
    size_t cause = 0;
    int best = -1;
    for (size_t i = 0; i < settings->count; i++) {
        const struct init_setting *setting = &settings->items[i];
        if (setting->line == 0) {
            continue;
        }
        rest.items[i] = settings->items[rest.count];
        const char *other = server_problem(arena, &rest);
        rest.items[i] = *setting;
        const int rank = (other == NULL               ? 4
                          : strcmp(other, error) != 0 ? 2
                                                      : 0) +
                         (strstr(error, setting->path) != NULL);
        if (rank > best) {
            best = rank;
            cause = i;
        }
    }
    return &settings->items[cause];
}

const char *init_settings_check(struct arena *arena, const struct init_settings *settings)
{
    for (size_t i = 0; i < settings->count; i++) {
        const struct init_setting *setting = &settings->items[i];
        if (init_settings_flag(setting->path) == NULL && file_keys_section(setting->path) == NULL) {
            const char *dot = strrchr(setting->path, '.');
            const char *above =
                dot == NULL ? "" : arena_printf(arena, "%.*s", (int)(dot - setting->path), setting->path);
            const char *meant = flags_intended_key(arena, above, dot == NULL ? setting->path : dot + 1);
            return arena_printf(arena, "line %zu: unknown setting %.*s; %s", setting->line,
                                (int)strcspn(setting->path, ":= "), setting->path,
                                meant == NULL ? "`man kedge` lists the settings"
                                              : arena_printf(arena, "did you mean %s?", meant));
        }
    }
    const char *error = server_problem(arena, settings);
    if (error == NULL) {
        error = init_settings_backup_problem(arena, settings);
        return error == NULL ? NULL
                             : arena_printf(arena, "line %zu: backup-dir: %s",
                                            init_settings_find(settings, "backup-dir")->line, error);
    }
    const struct init_setting *cause = cause_of(arena, settings, error);
    /* etcd's errors for a wrong type talk about JSON and Go. The advice at their end is enough. */
    const char *advice = strstr(error, "cannot unmarshal") == NULL ? NULL : strstr(error, "(expected ");
    error = advice == NULL ? error : arena_printf(arena, "%.*s", (int)strlen(advice) - 2, advice + 1);
    return strstr(error, cause->path) != NULL
               ? arena_printf(arena, "line %zu: %s", cause->line, error)
               : arena_printf(arena, "line %zu: %s: %s", cause->line, cause->path, error);
}
