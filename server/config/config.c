/* Loads and validates the configuration in the same order as etcd 3.7.1 (etcdmain/config.go, embed/config.go:
 * Validate): flags, --version, environment variables, logging, URLs and timeouts. Defaults that depend on other
 * settings come last. */
#include "server/config/config.h"
#include "base/cli/version_text.h"
#include "base/cli/wrap.h"
#include "base/text/gotext.h"
#include "base/text/size.h"
#include "server/config/flags.h"
#include "server/config/ignored.h"
#include "server/report/audit_target.h"
#include "server/report/log_outputs.h"
#include "snapshot/backup/backup_policy.h"
#include "snapshot/backup/backup_schedule.h"
#include "snapshot/s3/object_credentials.h"
#include "snapshot/s3/object_url.h"
#include "snapshot/stream/age.h"
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define MAX_ELECTION_MS 50000
#define DEFAULT_URL_CLIENT "http://localhost:2379"
#define DEFAULT_URL_PEER "http://localhost:2380"
#define DEFAULT_QUOTA (INT64_C(2) << 30)
#define MS INT64_C(1000000)
#define HOUR (3600000 * MS)

/* --- checks: each returns NULL or the error ----------------------------------------------------------------------- */

/* As etcd's logger reads them: in small letters, capitals or both, and some have two names. */
static bool find_level(const char *text, enum log_level *out)
{
    static const struct {
        const char *name;
        enum log_level level;
    } levels[] = {
        {"debug", LOG_DEBUG}, {"info", LOG_INFO},    {"", LOG_INFO},       {"warn", LOG_WARN},   {"warning", LOG_WARN},
        {"error", LOG_ERROR}, {"dpanic", LOG_PANIC}, {"panic", LOG_PANIC}, {"fatal", LOG_FATAL},
    };
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        if (strcasecmp(text, levels[i].name) == 0) {
            *out = levels[i].level;
            return true;
        }
    }
    return false;
}

static const char *check_log(struct config *c)
{
    bool json = strcmp(c->log_format_text, "json") == 0 || *c->log_format_text == '\0';
    if (!find_level(c->log_level_text, &c->log_level)) {
        return arena_printf(&c->arena, "unrecognized level: %s (--log-level: debug, info, warn, error, panic or fatal)",
                            gotext_quoted(&c->arena, c->log_level_text));
    }
    if (strcmp(c->logger, "zap") != 0) {
        return arena_printf(&c->arena, "unknown logger option %s (--logger)", gotext_quoted(&c->arena, c->logger));
    }
    if (!json && strcmp(c->log_format_text, "console") != 0) {
        return arena_printf(&c->arena, "unknown log format: %s, supported values json, console (--log-format)",
                            c->log_format_text);
    }
    c->log_format = json ? LOG_JSON : LOG_CONSOLE;
    return NULL;
}

static const char *check_bind(struct config *c, const char *flag, const struct url_list *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        const struct url *url = &urls->items[i];
        if (!url_can_bind(url)) {
            return arena_printf(&c->arena, "expected IP in URL for binding (%s)", url->text);
        }
        if (url->scheme == URL_UNIXS && urls != &c->listen_client_urls) {
            return arena_printf(
                &c->arena, "--%s %s: TLS over a Unix socket is supported for clients only; use unix:// or https://",
                flag, url->text);
        }
    }
    return NULL;
}

static const char *check_advertised(struct config *c, const struct url_list *urls, const char *flag, const char *form)
{
    for (size_t i = 0; i < urls->count; i++) {
        const struct url *url = &urls->items[i];
        if (url->scheme != URL_UNIX && url->scheme != URL_UNIXS && *url->host == '\0') {
            return arena_printf(&c->arena, "--%s %s must be %s (unexpected empty host (%s))", flag,
                                gotext_quoted(&c->arena, url_list_text(&c->arena, urls)), form, url->text);
        }
    }
    return NULL;
}

/* One URL can't be for both kinds of traffic and for one alone. */
static const char *check_http_urls(struct config *c)
{
    for (size_t i = 0; i < c->listen_client_http_urls.count; i++) {
        const char *text = c->listen_client_http_urls.items[i].text;
        if (url_list_has(&c->listen_client_urls, text)) {
            return arena_printf(
                &c->arena, "cannot bind both --listen-client-urls and --listen-client-http-urls on the same url %s",
                text);
        }
    }
    return check_bind(c, "listen-client-http-urls", &c->listen_client_http_urls);
}

static const char *check_urls(struct config *c)
{
    const char *error = check_bind(c, "listen-peer-urls", &c->listen_peer_urls);
    error = error != NULL ? error : check_bind(c, "listen-client-urls", &c->listen_client_urls);
    error = error != NULL ? error : check_http_urls(c);
    error = error != NULL ? error : check_bind(c, "listen-metrics-urls", &c->listen_metrics_urls);
    error = error != NULL
                ? error
                : check_advertised(c, &c->initial_advertise_peer_urls, "initial-advertise-peer-urls", "\"host:port\"");
    return error != NULL
               ? error
               : check_advertised(c, &c->advertise_client_urls, "advertise-client-urls",
                                  "in the format \"host:port\", \"unix:/path/to/socket\" or \"unixs:/path/to/socket\"");
}

static const char *check_times(struct config *c)
{
    unsigned long long heartbeat = c->heartbeat_interval_ms, election = c->election_timeout_ms;
    if (heartbeat == 0) {
        return arena_printf(&c->arena, "--heartbeat-interval must be >0 (set to %llums)", heartbeat);
    }
    if (election == 0) {
        return arena_printf(&c->arena, "--election-timeout must be >0 (set to %llums)", election);
    }
    if (heartbeat > election / 5) {
        return arena_printf(&c->arena,
                            "--election-timeout[%llums] should be at least as 5 times as --heartbeat-interval[%llums]",
                            election, heartbeat);
    }
    if (election > MAX_ELECTION_MS) {
        return arena_printf(&c->arena, "--election-timeout[%llums] is too long, and should be set less than %dms",
                            election, MAX_ELECTION_MS);
    }
    return NULL;
}

/* A bare number is hours, or revisions; anything else a time, which as a number of revisions makes little sense. */
static const char *read_retention(struct config *c, bool by_revision)
{
    const char *text = c->auto_compaction_retention, *error = NULL;
    int64_t number = 0;
    if (*text == '\0') {
        return NULL;
    }
    if (gotext_int(&c->arena, text, 10, 64, &number) != NULL || number < 0) {
        error = gotext_duration(&c->arena, text, &number);
        if (error == NULL && by_revision && number > 0) {
            log_warn("--auto-compaction-retention is a duration, but --auto-compaction-mode is revision; as in etcd, "
                     "each nanosecond counts as a revision, so compaction may never run",
                     log_str("auto-compaction-retention", text), log_int("revisions", number),
                     log_str("advice", "set --auto-compaction-mode=periodic, or give a number of revisions"));
        }
    } else if (!by_revision && number > INT64_MAX / HOUR) {
        error = "value out of range";
    } else if (!by_revision) {
        number *= HOUR;
    }
    if (error != NULL || number < 0) {
        return arena_printf(&c->arena,
                            "error parsing CompactionRetention: %s (--auto-compaction-retention %s: expected %s)",
                            error == NULL ? "value out of range" : error, text,
                            by_revision ? "a number of revisions" : "a duration such as 5m, or a number of hours");
    }
    *(by_revision ? &c->auto_compaction_revisions : &c->auto_compaction_period_ns) = number;
    return NULL;
}

static const char *check_compaction(struct config *c)
{
    if (*c->auto_compaction_mode == '\0') {
        return "undefined auto-compaction-mode";
    }
    if (strcmp(c->auto_compaction_mode, "periodic") != 0 && strcmp(c->auto_compaction_mode, "revision") != 0) {
        return arena_printf(&c->arena, "unknown auto-compaction-mode %s (periodic or revision)",
                            gotext_quoted(&c->arena, c->auto_compaction_mode));
    }
    return read_retention(c, strcmp(c->auto_compaction_mode, "revision") == 0);
}

/* What is no URL is a folder. */
static const char *check_bucket(struct config *c)
{
    struct object_url url;
    const char *invalid = object_credentials_check(c->backup_credentials);
    if (invalid != NULL) {
        return arena_printf(&c->arena, "--backup-credentials: %s", invalid);
    }
    if (!object_url_is_remote(c->backup_dir)) {
        return NULL;
    }
    const char *error = object_url_parse(&c->arena, c->backup_dir, &url);
    char *shown = arena_printf(&c->arena, "%s", c->backup_dir);
    flags_hide_in_text(shown);
    if (error != NULL && strcmp(shown, c->backup_dir) != 0) { /* the error may quote any part of the URL */
        error = "the URL must not contain credentials; use --backup-credentials";
    }
    if (error == NULL && url.bucket == NULL) {
        error = "the destination must be a directory or s3://BUCKET/PREFIX";
    }
    return error == NULL ? NULL : arena_printf(&c->arena, "--backup-dir: %s", error);
}

static const char *check_backups(struct config *c)
{
    struct backup_schedule schedule;
    struct backup_policy keep;
    struct age_recipients recipients;
    uint64_t hold;
    const char *error = backup_schedule_parse(&c->arena, c->backup_schedule, &schedule);
    if (error != NULL) {
        return arena_printf(&c->arena, "--backup-schedule %s: %s", gotext_quoted(&c->arena, c->backup_schedule), error);
    }
    error = backup_policy_parse(&c->arena, c->backup_keep, &keep);
    if (error != NULL) {
        return arena_printf(&c->arena, "--backup-keep %s: %s", gotext_quoted(&c->arena, c->backup_keep), error);
    }
    error = *c->backup_encrypt == '\0' ? NULL : age_recipients_parse(&c->arena, c->backup_encrypt, &recipients);
    if (error != NULL) {
        return arena_printf(&c->arena, "--backup-encrypt: %s", error);
    }
    error = check_bucket(c);
    if (error != NULL) {
        return error;
    }
    if (!size_parse(c->backup_log_hold, &hold)) {
        return arena_printf(&c->arena, "--backup-log-hold must be a size such as 2GiB, not %s",
                            gotext_quoted(&c->arena, c->backup_log_hold));
    }
    if (c->backup_log_ns != 0 && (c->backup_log_ns < 1000 * MS || *c->backup_dir == '\0')) {
        return *c->backup_dir == '\0' ? "--backup-log needs --backup-dir"
                                      : "--backup-log must be at least one second, such as 30s";
    }
    return *c->backup_schedule != '\0' && *c->backup_dir == '\0' ? "--backup-schedule needs --backup-dir" : NULL;
}

static const char *check_audit(struct config *c)
{
    const uint64_t least = (uint64_t)1 << 20;
    uint64_t most;
    if (c->audit_strict && *c->audit_log == '\0') {
        return "--audit-strict needs --audit-log";
    }
    if (!size_parse(c->audit_log_max, &most) || (most != 0 && most < least)) {
        return arena_printf(&c->arena, "--audit-log-max must be a size of at least 1MiB, such as 1GiB, not %s",
                            gotext_quoted(&c->arena, c->audit_log_max));
    }
    const struct audit_target target = {.name = c->audit_log};
    return most != 0 && (*c->audit_log == '\0' || !audit_target_is_file(&target))
               ? "--audit-log-max needs --audit-log with a file"
               : NULL;
}

static const char *duration_text(struct arena *arena, int64_t ns)
{
    struct buffer text = {0};
    gotext_print_duration(&text, ns);
    const char *copy = arena_printf(arena, "%.*s", (int)text.len, (const char *)text.data);
    buffer_free(&text);
    return copy;
}

static const char *check_upkeep(struct config *c)
{
    if (gates_on(&c->gates, GATE_LEASE_CHECKPOINT_PERSIST) && !gates_on(&c->gates, GATE_LEASE_CHECKPOINT)) {
        return "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint";
    }
    if (c->compact_hash_check_ns < MS) {
        return arena_printf(&c->arena, "--compact-hash-check-time must be >0 (set to %s)",
                            duration_text(&c->arena, c->compact_hash_check_ns));
    }
    if (c->corrupt_check_ns < 0 || (c->corrupt_check_ns > 0 && c->corrupt_check_ns < MS)) {
        return arena_printf(&c->arena, "--corrupt-check-time %s: expected 0 or at least 1ms",
                            duration_text(&c->arena, c->corrupt_check_ns));
    }
    return NULL;
}

static const char *check_repairs(struct config *c)
{
    c->self_heal = strcmp(c->self_heal_text, "off") == 0       ? SELF_HEAL_OFF
                   : strcmp(c->self_heal_text, "replace") == 0 ? SELF_HEAL_REPLACE
                                                               : SELF_HEAL_REPAIR;
    if (c->scrub_interval_ns != 0 && c->scrub_interval_ns < 1000 * MS) {
        return arena_printf(&c->arena, "--scrub-interval must be 0 or at least 1s, such as 168h, not %s",
                            duration_text(&c->arena, c->scrub_interval_ns));
    }
    return c->leader_priority > 100 ? "--leader-priority must be between 0 and 100" : NULL;
}

static const char *check_tracing(struct config *c)
{
    if (c->tracing.enabled && (c->tracing.sampling_rate < 0 || c->tracing.sampling_rate > 1000000)) {
        return arena_printf(&c->arena,
                            "distributed tracing configurition is not valid: (tracing sampling rate must be %s)",
                            c->tracing.sampling_rate < 0 ? "positive" : "less than 1000000");
    }
    return NULL;
}

/* Flags of which only some values work so far. */
static const char *check_partial(struct config *c)
{
    return c->io_threads == 0
               ? NULL
               : arena_printf(&c->arena, "--io-threads %llu: %s", (unsigned long long)c->io_threads, FLAG_UNSUPPORTED);
}

/* --- defaults that depend on others ------------------------------------------------------------------------------- */

/* The address that this host would send from to the outside, as text; NULL without a route. No packet is sent. */
static const char *outside_address(struct arena *arena)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(9)}, from = {0};
    socklen_t size = sizeof from;
    char text[INET_ADDRSTRLEN];
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return NULL;
    }
    inet_pton(AF_INET, "192.0.2.1", &to.sin_addr); /* TEST-NET-1: stands for "anywhere" */
    bool found = connect(fd, (struct sockaddr *)&to, sizeof to) == 0 &&
                 getsockname(fd, (struct sockaddr *)&from, &size) == 0 &&
                 inet_ntop(AF_INET, &from.sin_addr, text, sizeof text) != NULL;
    close(fd);
    return found ? arena_printf(arena, "%s", text) : NULL;
}

/* A member that listens everywhere and advertises nothing of its own: "localhost" would be of no use to others. */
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
    replace_default_host(c, &c->initial_advertise_peer_urls, &c->listen_peer_urls, DEFAULT_URL_PEER);
    if (strcmp(c->name, "default") != 0 && strcmp(c->initial_cluster, CONFIG_INITIAL_CLUSTER) == 0) {
        c->initial_cluster = cluster_of_self(c);
    }
    replace_default_host(c, &c->advertise_client_urls, &c->listen_client_urls, DEFAULT_URL_CLIENT);
    if (*c->data_dir == '\0') {
        c->data_dir = arena_printf(&c->arena, "%s.etcd", c->name);
        log_warn("'data-dir' was empty; using default", log_str("data-dir", c->data_dir));
    }
    c->quota_backend_bytes = c->quota_backend_bytes == 0 ? DEFAULT_QUOTA : c->quota_backend_bytes;
    int64_t notify = c->watch_progress_notify_interval_ns;
    c->watch_progress_notify_interval_ns = notify == 0 ? 600000 * MS : notify < 100 * MS ? 100 * MS : notify;
}

/* --- all together ------------------------------------------------------------------------------------------------- */

static bool was_given(const struct flags_given *given, const char *name)
{
    return given->set[flags_find(name, strlen(name)) - flag_table];
}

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

/* etcd accepts and ignores --config, a flag of etcd 0.4. */
static const char *check_old_config_flag(struct config *c, const struct flags_given *given)
{
    const char *path = given->values[flags_find("config", strlen("config")) - flag_table];
    return path == NULL || given->file || access(path, F_OK) != 0
               ? NULL
               : arena_printf(&c->arena,
                              "--config has no effect, so the settings in %s would be ignored: use --config-file",
                              path);
}

static const char *check(struct config *c, const struct flags_given *given, bool dry_run)
{
    bool advertise_missing =
        !given->file && was_given(given, "listen-client-urls") && !was_given(given, "advertise-client-urls");
    if (advertise_missing) {
        c->advertise_client_urls.count = 0;
    }
    const char *error = check_log(c);
    if (error != NULL) {
        return error;
    }
    if (!dry_run) {
        log_configure(c->log_level, c->log_format);
        error = log_outputs_begin(c);
    }
    error = error != NULL ? error : check_urls(c);
    error = error != NULL ? error : config_check_discovery(c);
    error = error != NULL ? error : check_times(c);
    if (error == NULL && c->listen_client_urls.count > 0 && c->advertise_client_urls.count == 0) {
        error = "--advertise-client-urls is required when --listen-client-urls is set explicitly";
    }
    error = error != NULL ? error : check_old_config_flag(c, given);
    error = error != NULL ? error : ignored_check(c, given);
    error = error != NULL ? error : config_check_tls(c);
    error = error != NULL ? error : check_compaction(c);
    error = error != NULL ? error : check_upkeep(c);
    error = error != NULL ? error : check_tracing(c);
    error = error != NULL ? error : check_partial(c);
    error = error != NULL ? error : check_backups(c);
    error = error != NULL ? error : flags_check_encryption(c, given);
    error = error != NULL ? error : check_audit(c);
    error = error != NULL ? error : check_repairs(c);
    if (error == NULL && strcmp(c->name, "default") == 0) {
        log_warn("it isn't recommended to use default name, please set a value for --name. Note that etcd might run "
                 "into issue when multiple members have the same default name",
                 log_str("name", c->name));
    }
    return error;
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

static int give_up(struct config *c, const char *error)
{
    char *shown = arena_printf(&c->arena, "%s", error);
    flags_hide_in_text(shown);
    log_warn("failed to verify flags", log_str("error", shown));
    return 1;
}

static void warn_of_deprecated(const struct flags_given *given)
{
    for (size_t i = 0; i < given->old.count; i++) {
        log_warn(given->old.items[i]);
    }
    if (was_given(given, "max-snapshots")) {
        log_warn("--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.");
    }
    if (was_given(given, "v2-deprecation")) {
        log_warn("--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, "
                 "ignoring user input.");
    }
}

/* RKE2 is known by where it puts the configuration: into the data directory, as `config`. */
static bool is_read_by_etcd(struct config *c, const char *file)
{
    if (strcmp(c->etcd_readable_when, "auto") != 0) {
        return strcmp(c->etcd_readable_when, "always") == 0;
    }
    return strcmp(file, arena_printf(&c->arena, "%s/config", c->data_dir)) == 0;
}

/* With a configuration file, etcd's flags have no effect. */
static const char *take_file(struct config *c, const char *path, struct flags_given *given)
{
    if (*path == '\0') {
        return NULL;
    }
    given->file = true;
    flags_set_defaults(c, false);
    for (size_t i = 0; i < flag_count; i++) {
        if (given->set[i] && flag_table[i].state != FLAG_OWN) {
            given->set[i] = false;
            ignored_note(c, given, &flag_table[i], given->values[i],
                         arena_printf(&c->arena, "--%s next to a configuration file", flag_table[i].name));
        }
    }
    const char *error = flags_from_file(c, path, given);
    if (error == NULL) {
        log_info(
            "loaded server configuration, other configuration command line flags and environment variables will be "
            "ignored if provided",
            log_str("path", path));
    }
    return error;
}

const char *config_dry_run(struct config *c, struct flags_given *given)
{
    const char *error = take_file(c, c->config_file, given);
    /* The environment is unknown, and a variable may set the URLs that --listen-client-urls requires. */
    given->set[flags_find("advertise-client-urls", strlen("advertise-client-urls")) - flag_table] = true;
    return error != NULL ? error : check(c, given, true);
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
    if (error == NULL) {
        const char *file = flags_file(c, env);
        error = flags_from_backup_aliases(c, env, &given);
        error = error != NULL ? error : take_file(c, file, &given);
        error = error != NULL ? error : flags_from_environment(c, env, &given, &conflict);
        if (conflict) {
            return 1;
        }
        error = error != NULL ? error : check(c, &given, false);
        c->etcd_readable = is_read_by_etcd(c, file);
        warn_of_deprecated(&given);
    }
    log_arguments(c, argc, argv);
    c->discovery.user = arena_printf(&c->arena, "%s", c->discovery.user); /* main.c hides the arguments' */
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
