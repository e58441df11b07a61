/* Looks for a member's settings where `kedgeutl init`, the package and kubeadm put them. */
#include "cmd/site/site_source.h"

#include "base/os/read_file.h"
#include "base/text/env_file.h"
#include "base/text/shell.h"
#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_FILE_BYTES ((size_t)128 << 10)
#define DEFAULT_CONFIG_FILE UNIT_CONFIG_DIR "/kedge.yaml"
#define DROP_INS "{/etc,/run,/usr/local/lib,/usr/lib}/systemd/system/kedge.service.d/*.conf"
/* Operators stop a static pod by moving its manifest out of the directory `manifests`. */
#define MANIFESTS "/etc/kubernetes/{,*/}etcd.yaml"

static const char *const flag_names[SITE_SOURCE_KINDS] = {"config-file", "env-file", "manifest", "from-env"};

/* In the order of deploy/systemd/kedge.service. */
enum { UNIT_FILES = 2 };
static const char *const unit_files[UNIT_FILES] = {UNIT_CONFIG_DIR "/kedge.env", "/etc/default/kedge"};

struct service {
    const char *ambiguity;   /* from env_file_check */
    const char *env_file;    /* the last of the unit's files that has a setting, or NULL */
    const char *config_file; /* its ETCD_CONFIG_FILE, or "" */
    bool has_etcd_variables;
    const char *error;
};

const char *site_source_read(struct arena *arena, const char *path, const char **text)
{
    struct buffer content = {0};
    const int error = read_file(path, MAX_FILE_BYTES, &content, NULL);
    buffer_append(&content, "", 1);
    *text = arena_printf(arena, "%s", (const char *)content.data);
    const bool has_nul = strlen(*text) + 1 < content.len;
    buffer_free(&content);
    if (error != 0) {
        return arena_printf(arena, "cannot read %s: %s", path, strerror(error));
    }
    return has_nul ? arena_printf(arena, "%s contains NUL bytes. Save it as UTF-8 text", path) : NULL;
}

const char *site_source_flag(struct arena *arena, const struct site_source *source)
{
    return source->kind == SITE_ENVIRONMENT
               ? "--from-env"
               : arena_printf(arena, "--%s %s", flag_names[source->kind], shell_quote(arena, source->path));
}

/* A file in a directory that this user cannot search counts, so that reading it reports the error. */
static bool may_exist(const char *path)
{
    return access(path, F_OK) == 0 || errno == EACCES;
}

static bool is_same_file(const char *a, const char *b)
{
    struct stat first, second;
    return stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
           first.st_ino == second.st_ino;
}

/* --- kedge.service ------------------------------------------------------------------------------------------------ */

static struct service read_service(struct arena *arena)
{
    struct service service = {.config_file = ""};
    for (size_t i = 0; i < UNIT_FILES && service.error == NULL; i++) {
        const char *text = "";
        service.error = may_exist(unit_files[i]) ? site_source_read(arena, unit_files[i], &text) : NULL;
        if (service.ambiguity == NULL) {
            service.ambiguity = env_file_check(arena, unit_files[i], text);
        }
        for (struct env_assignment a; env_file_next(arena, &text, &a);) {
            const bool is_etcd = strncmp(a.name, "ETCD_", 5) == 0;
            service.has_etcd_variables |= is_etcd && strncmp(a.name, "ETCD_BACKUP_", 12) != 0;
            service.env_file = is_etcd || strncmp(a.name, "KEDGE_", 6) == 0 ? unit_files[i] : service.env_file;
            service.config_file = strcmp(a.name, "ETCD_CONFIG_FILE") == 0 ? a.value : service.config_file;
        }
    }
    return service;
}

/* A drop-in can give the member another name or data directory than the unit's files show. */
static const char *check_drop_ins(struct arena *arena)
{
    glob_t found = {0};
    const char *error = NULL, *text;
    glob(DROP_INS, GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && error == NULL; i++) {
        error = site_source_read(arena, found.gl_pathv[i], &text);
        for (struct env_assignment a; error == NULL && env_file_next(arena, &text, &a);) {
            if (strcmp(a.name, "ExecStart") == 0 || strcmp(a.name, "EnvironmentFile") == 0 ||
                (strcmp(a.name, "Environment") == 0 &&
                 (strstr(a.value, "ETCD_") != NULL || strstr(a.value, "KEDGE_") != NULL))) {
                error = arena_printf(arena,
                                     "%s sets %s, and this command does not apply drop-ins. Write all of the member's "
                                     "settings into a new file, and name it with --env-file or --config-file",
                                     found.gl_pathv[i], a.name);
            }
        }
    }
    globfree(&found);
    return error;
}

static const char *add_env_files(struct arena *arena, const struct service *service, struct site_source *source)
{
    const char *path = source->path;
    size_t count = 0;
    bool is_service = false;
    if (source->kind == SITE_CONFIG_FILE) {
        /* `init` writes kedge.env next to the configuration file, wherever that is. */
        const char *sibling = arena_printf(arena, "%s/kedge.env", dirname(arena_printf(arena, "%s", path)));
        is_service = is_same_file(path, *service->config_file != '\0' ? service->config_file : DEFAULT_CONFIG_FILE);
        if (may_exist(sibling) && !(is_service && is_same_file(sibling, unit_files[0]))) {
            source->env_files[count++] = sibling;
        }
    } else if (source->kind == SITE_ENV_FILE) {
        is_service = is_same_file(path, unit_files[0]) || is_same_file(path, unit_files[1]);
        source->has_unit_defaults = is_service && *service->config_file == '\0';
        source->env_files[0] = path;
    }
    for (size_t i = 0; is_service && i < UNIT_FILES; i++) {
        /* systemd reads these as root. The member's user can do without them if it has the configuration file. */
        if (source->kind == SITE_CONFIG_FILE && i > 0 && access(unit_files[i], R_OK) != 0 && errno == EACCES) {
            fprintf(stderr, "Warning: this user cannot read %s, so its settings are ignored.\n", unit_files[i]);
        } else if (may_exist(unit_files[i])) {
            source->env_files[count++] = unit_files[i];
        }
    }
    return source->has_unit_defaults ? check_drop_ins(arena) : NULL;
}

/* --- the choice --------------------------------------------------------------------------------------------------- */

struct candidates {
    struct arena *arena;
    struct site_source last;
    size_t count;
    const char *flags; /* one on each line */
};

static void add(struct candidates *c, enum site_source_kind kind, const char *path)
{
    c->last = (struct site_source){.kind = kind, .path = arena_printf(c->arena, "%s", path)};
    c->flags = arena_printf(c->arena, "%s\n  %s", c->flags, site_source_flag(c->arena, &c->last));
    c->count++;
}

static const char *add_named(struct candidates *c, const struct cli_call *call)
{
    for (enum site_source_kind kind = 0; kind < SITE_ENVIRONMENT; kind++) {
        const char *path = cli_string(call, flag_names[kind]);
        if (*path != '\0') {
            add(c, kind, path);
        } else if (cli_given(call, flag_names[kind]) && kind != SITE_CONFIG_FILE) { /* "" is its default in 0.2.0 */
            return arena_printf(c->arena, "--%s is empty. Name a file, or omit the flag", flag_names[kind]);
        }
    }
    const char *variable = getenv("ETCD_CONFIG_FILE");
    if (cli_bool(call, "from-env")) {
        add(c, SITE_ENVIRONMENT, "");
    } else if (c->count == 0 && variable != NULL && *variable != '\0') {
        add(c, SITE_CONFIG_FILE, variable);
    }
    return NULL;
}

static void add_detected(struct candidates *c, const struct service *service)
{
    const bool has_default = may_exist(DEFAULT_CONFIG_FILE);
    if (has_default) {
        add(c, SITE_CONFIG_FILE, DEFAULT_CONFIG_FILE);
    }
    if (*service->config_file != '\0') {
        if (!is_same_file(service->config_file, DEFAULT_CONFIG_FILE)) {
            add(c, SITE_CONFIG_FILE, service->config_file);
        }
    } else if (service->env_file != NULL && (service->has_etcd_variables || !has_default)) {
        add(c, SITE_ENV_FILE, service->env_file);
    }
    glob_t found = {0};
    if (!has_default) { /* a manifest that was left behind must not break the command lines of 0.2.0 */
        glob(MANIFESTS, GLOB_BRACE, NULL, &found);
    }
    for (size_t i = 0; i < found.gl_pathc; i++) {
        add(c, SITE_MANIFEST, found.gl_pathv[i]);
    }
    globfree(&found);
    if (c->count == 0 && (getenv("ETCD_DATA_DIR") != NULL || getenv("ETCD_NAME") != NULL)) {
        add(c, SITE_ENVIRONMENT, "");
    }
    c->last.is_detected = true;
}

const char *site_source_choose(struct arena *arena, const struct cli_call *call, struct site_source *out)
{
    struct candidates c = {.arena = arena, .flags = ""};
    const char *error = call == NULL ? NULL : add_named(&c, call);
    if (error != NULL) {
        return error;
    }
    const struct service service = read_service(arena);
    if (c.count == 0) {
        add_detected(&c, &service);
    }
    if (c.count == 0) {
        return service.error != NULL
                   ? service.error
                   : "found no member's settings in " DEFAULT_CONFIG_FILE
                     ", /etc/default/kedge, /etc/kubernetes or ETCD_* "
                     "variables. Run this command on a member's host, as root or as the member's user. --config-file, "
                     "--env-file or --manifest names a file elsewhere";
    }
    if (c.count > 1) {
        return arena_printf(
            arena, "there are several sources of settings. Pass only the one that the member starts with:%s", c.flags);
    }
    *out = c.last;
    if (out->kind != SITE_ENVIRONMENT && access(out->path, R_OK) != 0) {
        return arena_printf(arena,
                            "cannot read %s: %s. Run this command on a member's host, as root or as the member's user. "
                            "--%s names another file",
                            out->path, strerror(errno), flag_names[out->kind]);
    }
    /* The unit's files decide whether they apply to this configuration file. */
    if (out->kind == SITE_CONFIG_FILE && service.ambiguity != NULL) {
        return service.ambiguity;
    }
    return add_env_files(arena, &service, out);
}
