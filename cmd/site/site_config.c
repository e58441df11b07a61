/* Rebuilds the command line and the environment of the member on this host, and loads them as the server does. */
#include "cmd/site/site_config.h"

#include "base/cli/env_sanitize.h"
#include "cmd/common/printable.h"
#include "cmd/files/data.h"
#include "cmd/site/site.h"
#include "cmd/site/site_source.h"
#include "cmd/site/static_pod.h"
#include "snapshot/s3/object_url.h"
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct loading {
    struct arena *arena;
    struct config *config;
    struct site_source source;
    struct env_assignment *variables; /* the member's; a later one overrides an earlier one */
    size_t variable_count;
};

/* --- variables ---------------------------------------------------------------------------------------------------- */

/* The file may belong to the member's user. Variables such as LD_PRELOAD or OPENSSL_CONF would run its code as root. */
static bool is_setting(const char *name)
{
    static const char *const prefixes[] = {"AWS_",     "ETCD_",       "KEDGE_",   "SSL_CERT_", "HTTPS_PROXY",
                                           "NO_PROXY", "https_proxy", "no_proxy", "TMPDIR"};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        const size_t len = strlen(prefixes[i]);
        if (strncmp(name, prefixes[i], len) == 0) {
            return name[len + strspn(name + len, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")] == '\0';
        }
    }
    return false;
}

/* Returns NULL if the variable is unset or empty. */
static const char *copy_variable(struct arena *arena, const char *name)
{
    const char *value = getenv(name);
    return value != NULL && *value != '\0' ? arena_printf(arena, "%s", value) : NULL;
}

static void add_variable(struct loading *l, const char *name, const char *value)
{
    if (is_setting(name)) {
        l->variables = mem_realloc(l->variables, (l->variable_count + 1) * sizeof *l->variables);
        l->variables[l->variable_count++] = (struct env_assignment){name, value};
    }
}

/* The operator's variables take precedence, so that other credentials or another destination can be used. But ETCD_*
 * variables from two sources would describe a member that does not exist. */
static void export_variables(const struct loading *l)
{
    const bool replaces_etcd = l->source.kind == SITE_ENV_FILE || l->source.kind == SITE_MANIFEST;
    for (size_t i = 0; replaces_etcd && environ[i] != NULL;) {
        const char *entry = environ[i], *equals = strchr(entry, '=');
        if (equals != NULL && strncmp(entry, "ETCD_", 5) == 0) {
            unsetenv(arena_printf(l->arena, "%.*s", (int)(equals - entry), entry));
        } else {
            i++;
        }
    }
    for (size_t i = l->variable_count; i > 0; i--) {
        char *entry[] = {arena_printf(l->arena, "%s=%s", l->variables[i - 1].name, l->variables[i - 1].value), NULL};
        env_sanitize_environment(entry);
        setenv(l->variables[i - 1].name, strchr(entry[0], '=') + 1, 0);
    }
}

/* --- a member that runs directly on the host ---------------------------------------------------------------------- */

/* systemd ignores a setting after "export" or a byte-order mark, but a shell or Docker may pass it to the member. */
static const char *check_ignored(const struct loading *l, const char *path, const char *name)
{
    const bool is_export = strncmp(name, "export ", 7) == 0, has_mark = strncmp(name, "\xef\xbb\xbf", 3) == 0;
    name += is_export ? 7 + strspn(name + 7, " ") : has_mark ? 3 : 0;
    if ((!is_export && !has_mark) || !is_setting(name)) {
        return NULL;
    }
    const char *problem = arena_printf(l->arena, "systemd ignores %s in %s, because %s precedes it", name, path,
                                       is_export ? "\"export\"" : "a byte-order mark");
    if (l->source.kind == SITE_ENV_FILE && !l->source.has_unit_defaults) {
        return arena_printf(l->arena, "%s. Remove that if the member uses the setting, or else the whole line",
                            problem);
    }
    fprintf(stderr, "Warning: %s. So does this command.\n", problem);
    return NULL;
}

static const char *load_for_host(struct loading *l)
{
    const char *error = NULL, *text;
    char host[HOST_NAME_MAX + 1] = "";
    if (l->source.has_unit_defaults) {
        gethostname(host, sizeof host - 1);
        add_variable(l, "ETCD_NAME", arena_printf(l->arena, "%s", host));
        add_variable(l, "ETCD_DATA_DIR", UNIT_DATA_DIR);
    }
    for (const char *const *path = l->source.env_files; *path != NULL && error == NULL; path++) {
        error = site_source_read(l->arena, *path, &text);
        if (error == NULL) {
            error = env_file_check(l->arena, *path, text);
        }
        for (struct env_assignment a; error == NULL && env_file_next(l->arena, &text, &a);) {
            add_variable(l, a.name, a.value);
            error = check_ignored(l, *path, a.name);
        }
    }
    if (error != NULL) {
        return error;
    }
    export_variables(l);
    char *argv[] = {arena_printf(l->arena, "kedge"), arena_printf(l->arena, "--config-file=%s", l->source.path)};
    return config_load_for_tool(l->config, l->source.kind == SITE_CONFIG_FILE ? 2 : 1, argv, environ);
}

/* --- a member in a static pod ------------------------------------------------------------------------------------- */

static bool names_a_path(const char *variable)
{
    const char *suffix = strrchr(variable, '_');
    return strcmp(variable, "TMPDIR") == 0 || strcmp(variable, "AWS_CA_BUNDLE") == 0 ||
           strncmp(variable, "SSL_CERT_", 9) == 0 ||
           (strncmp(variable, "AWS_", 4) == 0 && strcmp(suffix, "_FILE") == 0);
}

static const char *add_pod_variables(struct loading *l, const struct static_pod *pod)
{
    for (size_t i = 0; i < pod->variable_count; i++) {
        const char *name = pod->variables[i].name, *value = pod->variables[i].value;
        if (value == NULL && is_setting(name)) {
            return arena_printf(l->arena,
                                "%s depends on valueFrom, which only the kubelet can resolve. Give it a value in a "
                                "copy of the manifest",
                                name);
        }
        /* The host's defaults replace files that are only in the image. */
        value = value != NULL && names_a_path(name) ? static_pod_host_path(l->arena, pod, value) : value;
        if (value != NULL) {
            add_variable(l, name, value);
        }
    }
    return NULL;
}

static const char *translate(const struct loading *l, const struct static_pod *pod, const char **path)
{
    const char *on_host = **path == '\0' ? "" : static_pod_host_path(l->arena, pod, *path);
    if (on_host == NULL) {
        return arena_printf(l->arena,
                            "%s is not on a hostPath volume. Add a volume that shows where it is on this host", *path);
    }
    *path = on_host;
    return NULL;
}

/* A restore replaces the directory `member` as a whole, and would miss a volume that the pod mounts there. */
static const char *check_nested_mounts(const struct loading *l, const struct static_pod *pod)
{
    static const char *const parts[] = {"member/wal", "member/snap/db"};
    struct arena *arena = l->arena;
    const char *data_dir = l->config->data_dir, *top = static_pod_host_path(arena, pod, data_dir);
    for (size_t i = 0; top != NULL && i < sizeof parts / sizeof parts[0]; i++) {
        const char *path = static_pod_host_path(arena, pod, arena_printf(arena, "%s/%s", data_dir, parts[i]));
        if (path == NULL || strcmp(path, arena_printf(arena, "%s/%s", top, parts[i])) != 0) {
            return arena_printf(arena,
                                "%s/%s is on another volume than the data directory. Mount that volume elsewhere, and "
                                "name it with --wal-dir or --data-dir",
                                data_dir, parts[i]);
        }
    }
    return NULL;
}

/* backup_dir and credentials: the operator's, or NULL. A restore from another source needs no destination. */
static void translate_backups(const struct loading *l, const struct static_pod *pod, const char *backup_dir,
                              const char *credentials)
{
    struct config *c = l->config;
    if (backup_dir != NULL) {
        c->backup_dir = backup_dir;
    } else if (!object_url_is_remote(c->backup_dir) && translate(l, pod, &c->backup_dir) != NULL) {
        fprintf(stderr, "Warning: backup-dir is ignored, because it is not on a hostPath volume. Set KEDGE_BACKUP_DIR "
                        "to its path on this host.\n");
        c->backup_dir = "";
    }
    if (credentials != NULL) {
        c->backup_credentials = credentials;
    } else if (strncmp(c->backup_credentials, "file:", 5) == 0) {
        const char *path = static_pod_host_path(l->arena, pod, c->backup_credentials + 5);
        c->backup_credentials = path != NULL ? arena_printf(l->arena, "file:%s", path) : c->backup_credentials;
    }
}

/* The paths in the result are still those of the container. */
static const char *read_pod(struct loading *l, struct static_pod *pod)
{
    const char *text, *error = site_source_read(l->arena, l->source.path, &text);
    error = error != NULL ? error : static_pod_parse(l->arena, bytes_str(text), pod);
    error = error != NULL ? error : add_pod_variables(l, pod);
    if (error != NULL) {
        return error;
    }
    unsetenv("KEDGE_BACKUP_DIR"); /* these would conflict with the pod's flags */
    unsetenv("KEDGE_BACKUP_CREDENTIALS");
    export_variables(l);
    env_sanitize_arguments(pod->argc, pod->argv);
    const char *file = config_file_of(l->arena, pod->argc, pod->argv, environ);
    error = translate(l, pod, &file);
    if (*file != '\0') {
        pod->argv[pod->argc++] = arena_printf(l->arena, "--config-file=%s", file);
    }
    return error != NULL ? error : config_load_for_tool(l->config, pod->argc, pod->argv, environ);
}

static const char *load_for_pod(struct loading *l)
{
    struct config *c = l->config;
    struct static_pod pod;
    const char *backup_dir = copy_variable(l->arena, "KEDGE_BACKUP_DIR");
    const char *credentials = copy_variable(l->arena, "KEDGE_BACKUP_CREDENTIALS");
    const char *error = read_pod(l, &pod);
    error = error != NULL ? error : check_nested_mounts(l, &pod);
    struct config_tls *tls = &c->peer_tls;
    const char **paths[] = {&c->data_dir,           &c->wal_dir,           &tls->cert_file,       &tls->key_file,
                            &tls->client_cert_file, &tls->client_key_file, &tls->trusted_ca_file, &tls->crl_file};
    for (size_t i = 0; error == NULL && i < sizeof paths / sizeof paths[0]; i++) {
        error = translate(l, &pod, paths[i]);
    }
    if (error == NULL) {
        translate_backups(l, &pod, backup_dir, credentials);
    }
    return error;
}

/* --- any member --------------------------------------------------------------------------------------------------- */

static const char *describe(struct arena *arena, const struct site_source *source)
{
    const char *text = source->kind == SITE_ENVIRONMENT ? "the environment"
                       : source->kind == SITE_ENV_FILE  ? NULL
                                                        : source->path;
    for (const char *const *path = source->env_files; *path != NULL; path++) {
        text = text == NULL ? *path : arena_printf(arena, "%s%s%s", text, path[1] == NULL ? " and " : ", ", *path);
    }
    return text;
}

static bool contradicts(const char *variable, const char *setting)
{
    return variable != NULL && strcmp(variable, setting) != 0;
}

static const char *load(struct loading *l)
{
    const struct config *c = l->config;
    const char *name = copy_variable(l->arena, "ETCD_NAME"), *data_dir = copy_variable(l->arena, "ETCD_DATA_DIR");
    const char *error = l->source.kind == SITE_MANIFEST ? load_for_pod(l) : load_for_host(l);
    if (error != NULL) {
        return error;
    }
    if (l->source.is_detected && l->source.kind != SITE_CONFIG_FILE &&
        (contradicts(name, c->name) || contradicts(data_dir, c->data_dir))) {
        return arena_printf(l->arena,
                            "ETCD_NAME or ETCD_DATA_DIR in this command's environment describes another member. Pass "
                            "either %s or --from-env",
                            site_source_flag(l->arena, &l->source));
    }
    if (c->self_heal == SELF_HEAL_OFF) {
        return "with self-heal off, the other members would not join. Set it to repair on every member, or use "
               "`kedgeutl snapshot restore` on every member";
    }
    return *c->data_dir == '/'
               ? NULL
               : "data-dir must be an absolute path, because the member may run in another directory than this "
                 "command. If only its systemd unit sets the name or the data directory, add both to these settings";
}

/* Variables and manifests do not show the member's user, or whether it runs kedge. */
static void warn_of_unknowns(const struct site *site)
{
    const char *data_dir = site->config.data_dir;
    struct member_files files;
    struct stat model;
    if (geteuid() == 0 && access(data_dir, F_OK) != 0 && (stat(site->config_file, &model) != 0 || model.st_uid == 0)) {
        fprintf(stderr,
                "Warning: %s is missing, and a new one belongs to root. If the member runs as another user, change the "
                "owner before you start it.\n",
                printable(site->arena, data_dir));
    }
    if (member_files_find(site->arena, data_dir, "", &files) && data_is_bbolt(files.db)) {
        fprintf(
            stderr,
            "Warning: this member last ran etcd, which cannot %s. Switch all members to kedge before you start them.\n",
            site->config.etcd_readable ? "make the others join" : "read the result");
    }
}

const char *site_config_read(struct site *site, const struct cli_call *call)
{
    struct arena *arena = site->arena;
    struct loading l = {.arena = arena, .config = &site->config};
    const char *error = site_source_choose(arena, call, &l.source);
    if (error != NULL) {
        return error;
    }
    site->config_source = l.source.kind == SITE_ENVIRONMENT ? "the environment" : l.source.path;
    site->config_flags = arena_printf(arena, " %s", site_source_flag(arena, &l.source));
    error = load(&l);
    free(l.variables);
    if (error != NULL) {
        return arena_printf(arena, "%s: %s", site->config_source, error);
    }
    const struct config *c = &site->config;
    site->config_file = *c->config_file != '\0'      ? c->config_file
                        : l.source.has_unit_defaults ? UNIT_DATA_DIR
                                                     : l.source.path;
    if (*c->backup_credentials != '\0') {
        setenv("KEDGE_BACKUP_CREDENTIALS", c->backup_credentials, l.source.kind == SITE_MANIFEST);
    }
    fprintf(stderr, "Using the settings in %s: member %s, data directory %s.\n", describe(arena, &l.source),
            printable(arena, c->name), printable(arena, c->data_dir));
    if (l.source.kind != SITE_CONFIG_FILE) {
        warn_of_unknowns(site);
    }
    return NULL;
}

const char *site_config_wal_dir_of(const struct site *site, const char *source)
{
    char top[PATH_MAX], path[PATH_MAX];
    if (realpath(site->config.data_dir, top) == NULL || realpath(source, path) == NULL ||
        strncmp(path, top, strlen(top)) != 0 || access(arena_printf(site->arena, "%s/member/wal", path), F_OK) == 0) {
        return "";
    }
    const char *rest = path + strlen(top);
    return *rest == '\0' || strncmp(rest, "/damaged/", 9) == 0 ? site->config.wal_dir : "";
}

/* `pod` is NULL for a member that runs directly on the host. */
static struct site_access access_of(const struct loading *l, const struct static_pod *pod)
{
    const struct config_tls *tls = &l->config->client_tls;
    const struct url *url = &l->config->advertise_client_urls.items[0];
    struct site_access found = {
        .url = arena_printf(l->arena, "%s", url->text), .ca_file = "", .cert_file = "", .key_file = ""};
    if (url->scheme == URL_HTTPS && *tls->trusted_ca_file != '\0') {
        const bool has_own_pair = *tls->client_cert_file != '\0';
        found.ca_file = tls->trusted_ca_file;
        found.cert_file = has_own_pair ? tls->client_cert_file : tls->cert_file;
        found.key_file = has_own_pair ? tls->client_key_file : tls->key_file;
    }
    const char **paths[] = {&found.ca_file, &found.cert_file, &found.key_file};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        if (pod != NULL && translate(l, pod, paths[i]) != NULL) {
            return (struct site_access){0};
        }
        *paths[i] = arena_printf(l->arena, "%s", *paths[i]);
    }
    return found;
}

struct site_access site_config_access(struct arena *arena)
{
    struct config config = {0};
    struct loading l = {.arena = arena, .config = &config};
    struct site_access found = {0};
    struct static_pod pod;
    if (site_source_choose(arena, NULL, &l.source) != NULL || l.source.kind == SITE_ENVIRONMENT) {
        const char *path = l.source.path;
        found.unreadable = path != NULL && access(path, R_OK) != 0 && errno == EACCES ? path : NULL;
        return found;
    }
    const bool is_pod = l.source.kind == SITE_MANIFEST;
    if ((is_pod ? read_pod(&l, &pod) : load_for_host(&l)) == NULL && config.advertise_client_urls.count > 0) {
        found = access_of(&l, is_pod ? &pod : NULL);
    }
    free(l.variables);
    config_free(&config);
    return found;
}
