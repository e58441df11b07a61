/* Loads and validates the configuration in the same order as etcd 3.7.1 (etcdmain/config.go, embed/config.go:
 * Validate): flags, --version, environment variables, logging, URLs and timeouts. Defaults that depend on other
 * settings come last. */
#include "server/config/config.h"
#include "base/cli/version_text.h"
#include "base/cli/wrap.h"
#include "server/config/flags.h"
#include "server/config/ignored.h"
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_URL_CLIENT "http://localhost:2379"
#define DEFAULT_URL_PEER "http://localhost:2380"
#define MS INT64_C(1000000)

/* --- defaults that depend on other settings ----------------------------------------------------------------------- */

/* Returns this host's source address for outbound traffic, or NULL if there is no route. No packet is sent. */
static const char *outside_address(struct arena *arena)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(9)}, from = {0};
    socklen_t size = sizeof from;
    char text[INET_ADDRSTRLEN];
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return NULL;
    }
    inet_pton(AF_INET, "192.0.2.1", &to.sin_addr); /* TEST-NET-1, as an arbitrary remote address */
    bool found = connect(fd, (struct sockaddr *)&to, sizeof to) == 0 &&
                 getsockname(fd, (struct sockaddr *)&from, &size) == 0 &&
                 inet_ntop(AF_INET, &from.sin_addr, text, sizeof text) != NULL;
    close(fd);
    return found ? arena_printf(arena, "%s", text) : NULL;
}

/* If the member listens on 0.0.0.0, replaces the default advertised "localhost", which other hosts cannot reach. */
static bool replace_default_host(struct config *c, struct url_list *advertised, const struct url_list *listen,
                                 const char *preset)
{
    bool replace = listen->count > 0 && strcmp(listen->items[0].host, "0.0.0.0") == 0 && advertised->count == 1 &&
                   strcmp(advertised->items[0].text, preset) == 0;
    const char *host = replace ? outside_address(&c->arena) : NULL;
    if (host != NULL) {
        url_list_parse(&c->arena, arena_printf(&c->arena, "http://%s:%u", host, listen->items[0].port), advertised);
        log_info("detected default host for advertise", log_str("host", host));
    }
    return host != NULL;
}

static const char *cluster_of_self(struct config *c)
{
    const char *text = "", *name = *c->name == '\0' ? "default" : c->name;
    for (size_t i = 0; i < c->initial_advertise_peer_urls.count; i++) {
        text = arena_printf(&c->arena, "%s%s%s=%s", text, i == 0 ? "" : ",", name,
                            c->initial_advertise_peer_urls.items[i].text);
    }
    return text;
}

static void fill_defaults(struct config *c)
{
    c->has_own_peer_urls = strcmp(url_list_text(&c->arena, &c->initial_advertise_peer_urls), DEFAULT_URL_PEER) != 0;
    replace_default_host(c, &c->initial_advertise_peer_urls, &c->listen_peer_urls, DEFAULT_URL_PEER);
    if (strcmp(c->name, "default") != 0 && strcmp(c->initial_cluster, CONFIG_INITIAL_CLUSTER) == 0) {
        c->initial_cluster = cluster_of_self(c);
    }
    replace_default_host(c, &c->advertise_client_urls, &c->listen_client_urls, DEFAULT_URL_CLIENT);
    if (*c->data_dir == '\0') {
        c->data_dir = arena_printf(&c->arena, "%s.etcd", c->name);
        log_warn("'data-dir' was empty; using default", log_str("data-dir", c->data_dir));
    }
    c->quota_backend_bytes = c->quota_backend_bytes == 0 ? CONFIG_DEFAULT_QUOTA : c->quota_backend_bytes;
    int64_t notify = c->watch_progress_notify_interval_ns;
    c->watch_progress_notify_interval_ns = notify == 0 ? 600000 * MS : notify < 100 * MS ? 100 * MS : notify;
}

/* --- loading ------------------------------------------------------------------------------------------------------ */

static void print_help(void)
{
    struct buffer usage = {0}, help = {0};
    flags_print_usage(&usage);
    flags_print_help(&help);
    wrap_put(stderr, &usage);
    wrap_put(stdout, &help);
    buffer_free(&usage);
    buffer_free(&help);
}

static void log_arguments(struct config *c, int argc, char **argv)
{
    char **args = arena_zalloc(&c->arena, ((size_t)argc + 1) * sizeof *args);
    for (int i = 0; i < argc; i++) {
        args[i] = arena_printf(&c->arena, "%s", argv[i]);
    }
    flags_hide_secrets(argc, args);
    log_info("Running: ", log_strs("args", (const char *const *)args));
}

static const char *without_secrets(struct config *c, const char *error)
{
    char *shown = arena_printf(&c->arena, "%s", error);
    flags_hide_in_text(shown);
    return shown;
}

static int give_up(struct config *c, const char *error)
{
    log_warn("failed to verify flags", log_str("error", without_secrets(c, error)));
    return 1;
}

static void warn_of_deprecated(const struct flags_given *given)
{
    for (size_t i = 0; i < given->old.count; i++) {
        log_warn(given->old.items[i]);
    }
    if (flags_was_given(given, "max-snapshots")) {
        log_warn("--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.");
    }
    if (flags_was_given(given, "v2-deprecation")) {
        log_warn("--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, "
                 "ignoring user input.");
    }
}

/* "auto" detects RKE2, which stores the configuration file in the data directory under the name `config`. */
static bool is_read_by_etcd(struct config *c, const char *file)
{
    if (strcmp(c->etcd_readable_when, "auto") != 0) {
        return strcmp(c->etcd_readable_when, "always") == 0;
    }
    return strcmp(file, arena_printf(&c->arena, "%s/config", c->data_dir)) == 0;
}

/* With a configuration file, etcd's flags have no effect. --force-new-cluster is the exception, because it is meant for
 * one start and does not belong in a file. */
static const char *take_file(struct config *c, const char *path, struct flags_given *given)
{
    if (*path == '\0') {
        return NULL;
    }
    given->file = true;
    const bool force = c->force_new_cluster;
    flags_set_defaults(c, false);
    for (size_t i = 0; i < flag_count; i++) {
        if (given->set[i] && flag_table[i].state != FLAG_OWN) {
            given->set[i] = false;
            ignored_note(c, given, &flag_table[i], given->values[i],
                         arena_printf(&c->arena, "--%s next to a configuration file", flag_table[i].name));
        }
    }
    const char *error = flags_from_file(c, path, given);
    c->force_new_cluster |= force;
    c->config_file = arena_printf(&c->arena, "%s", path);
    if (error == NULL) {
        log_info(
            "loaded server configuration, other configuration command line flags and environment variables will be "
            "ignored if provided",
            log_str("path", path));
    }
    return error;
}

static const char *take_file_and_variables(struct config *c, char **env, struct flags_given *given, bool *conflict)
{
    const char *file = flags_file(c, env), *error = flags_from_backup_aliases(c, env, given);
    error = error != NULL ? error : take_file(c, file, given);
    return error != NULL ? error : flags_from_environment(c, env, given, conflict);
}

const char *config_dry_run(struct config *c, struct flags_given *given)
{
    const char *error = take_file(c, c->config_file, given);
    /* The environment is unknown, and a variable may set the URLs that --listen-client-urls requires. */
    given->set[flags_find("advertise-client-urls", strlen("advertise-client-urls")) - flag_table] = true;
    return error != NULL ? error : config_validate(c, given, true);
}

/* `--data-dir $UNSET --check-config` must not start a member. Returns the flag that has lost its value, or NULL. */
static const char *flag_that_took_check(const struct flags_given *given)
{
    for (size_t i = 0; i < flag_count; i++) {
        if (given->values[i] != NULL && strcmp(given->values[i], "--check-config") == 0) {
            return flag_table[i].name;
        }
    }
    return NULL;
}

bool config_asks_for_check(int argc, char **argv)
{
    bool named = false;
    for (int i = 1; i < argc; i++) {
        named |= strstr(argv[i], "-check-config") != NULL;
    }
    if (!named) {
        return false;
    }
    struct config c = {0};
    struct flags_given given = {.set = arena_zalloc(&c.arena, flag_count)};
    flags_set_defaults(&c, true);
    flags_parse_all(&c, argc, argv, &given);
    const bool asks = (c.check_config || flag_that_took_check(&given) != NULL) && !given.help && !c.print_version;
    config_free(&c);
    return asks;
}

bool config_load_for_check(struct config *c, int argc, char **argv, char **env)
{
    *c = (struct config){0};
    struct flags_given given = {.set = arena_zalloc(&c->arena, flag_count), .keep_going = true};
    const char *error = NULL;
    bool conflict; /* unused: a conflict is logged as an error */
    flags_set_defaults(c, true);
    flags_parse(c, argc, argv, &given, &error);
    const char *empty = flag_that_took_check(&given);
    if (empty != NULL) {
        flags_report(&given, arena_printf(&c->arena, "flag needs an argument: -%s", empty));
        return false;
    }
    const char *file = flags_file(c, env);
    flags_from_backup_aliases(c, env, &given);
    error = take_file(c, file, &given);
    if (error != NULL) {
        flags_report(&given, arena_printf(&c->arena, "cannot use the configuration file: %s", error));
        return false;
    }
    flags_from_environment(c, env, &given, &conflict);
    config_validate(c, &given, true);
    warn_of_deprecated(&given);
    c->etcd_readable = is_read_by_etcd(c, file);
    fill_defaults(c);
    error = config_parse_members(c);
    c->initial_member_count = error == NULL ? c->initial_member_count : 0;
    flags_report(&given, error);
    return true;
}

const char *config_file_of(struct arena *arena, int argc, char **argv, char **env)
{
    struct config c = {0};
    struct flags_given given = {.set = arena_zalloc(&c.arena, flag_count)};
    flags_set_defaults(&c, true);
    flags_parse_all(&c, argc, argv, &given);
    const char *path = arena_printf(arena, "%s", flags_file(&c, env));
    config_free(&c);
    return path;
}

const char *config_env_file_of(struct arena *arena, int argc, char **argv)
{
    struct config c = {0};
    struct flags_given given = {.set = arena_zalloc(&c.arena, flag_count)};
    flags_set_defaults(&c, true);
    flags_parse_all(&c, argc, argv, &given);
    const char *path = arena_printf(arena, "%s", c.env_file);
    config_free(&c);
    return path;
}

const char *config_load_for_tool(struct config *c, int argc, char **argv, char **env)
{
    *c = (struct config){0};
    struct flags_given given = {.set = arena_zalloc(&c->arena, flag_count)};
    bool conflict = false;
    flags_set_defaults(c, true);
    const struct string_list errors = flags_parse_all(c, argc, argv, &given);
    const char *error = errors.count > 0 ? errors.items[0] : take_file_and_variables(c, env, &given, &conflict);
    if (conflict) {
        return "a setting is both a flag and a variable. Remove one of them";
    }
    error = error != NULL ? error : config_validate(c, &given, true);
    if (error == NULL) {
        c->etcd_readable = is_read_by_etcd(c, flags_file(c, env));
        fill_defaults(c);
        error = config_parse_members(c);
    }
    return error == NULL ? NULL : without_secrets(c, error);
}

const char *config_load_text(struct config *c, struct bytes text)
{
    *c = (struct config){0};
    struct flags_given given = {.file = true, .set = arena_zalloc(&c->arena, flag_count)};
    given.values = arena_zalloc(&c->arena, flag_count * sizeof *given.values);
    flags_set_defaults(c, true);
    const char *error = flags_from_text(c, "", text, &given);
    error = error != NULL ? error : config_validate(c, &given, true);
    return error == NULL ? NULL : without_secrets(c, error);
}

int config_load(struct config *c, int argc, char **argv, char **env)
{
    *c = (struct config){0};
    struct flags_given given = {.set = arena_zalloc(&c->arena, flag_count)};
    const char *error = NULL;
    bool conflict = false;
    flags_set_defaults(c, true);
    int status = flags_parse(c, argc, argv, &given, &error);
    if (status == 2) {
        return status;
    }
    if (given.help) {
        print_help();
        return 0;
    }
    if (error == NULL && c->print_version) {
        version_print_server();
        return 0;
    }
    if (error == NULL && *c->env_file != '\0') {
        error = "--env-file works only with --check-config; to start a member, name the file as EnvironmentFile= in "
                "its unit";
    }
    if (error == NULL) {
        const char *file = flags_file(c, env);
        error = take_file_and_variables(c, env, &given, &conflict);
        if (conflict) {
            return 1;
        }
        error = error != NULL ? error : config_validate(c, &given, false);
        c->etcd_readable = is_read_by_etcd(c, file);
        warn_of_deprecated(&given);
    }
    log_arguments(c, argc, argv);
    c->discovery.user = arena_printf(&c->arena, "%s", c->discovery.user); /* copied, because main.c masks argv */
    c->discovery.password = arena_printf(&c->arena, "%s", c->discovery.password);
    if (error != NULL) {
        return give_up(c, error);
    }
    fill_defaults(c);
    error = config_parse_members(c);
    return error != NULL ? give_up(c, error) : CONFIG_SERVE;
}

void config_free(struct config *c)
{
    arena_free(&c->arena);
}
