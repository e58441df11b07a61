/* Validates the settings in the same order as etcd 3.7.1 (embed/config.go: Validate). */
#include "base/text/gotext.h"
#include "base/text/size.h"
#include "server/config/flags.h"
#include "server/config/ignored.h"
#include "server/config/log_outputs.h"
#include "snapshot/backup/backup_policy.h"
#include "snapshot/backup/backup_schedule.h"
#include "snapshot/s3/object_credentials.h"
#include "snapshot/s3/object_url.h"
#include "snapshot/stream/age.h"
#include <strings.h>
#include <unistd.h>

#define MAX_ELECTION_MS 50000
#define MS INT64_C(1000000)
#define HOUR (3600000 * MS)

/* --- checks: each returns NULL or the error ----------------------------------------------------------------------- */

/* Parses a log level as etcd's logger does: case is ignored, and some levels have two names. */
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

/* A URL must not be in both --listen-client-urls and --listen-client-http-urls. */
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

static const char *check_peer_urls(struct config *c)
{
    return check_bind(c, "listen-peer-urls", &c->listen_peer_urls);
}

static const char *check_client_urls(struct config *c)
{
    return check_bind(c, "listen-client-urls", &c->listen_client_urls);
}

static const char *check_metrics_urls(struct config *c)
{
    return check_bind(c, "listen-metrics-urls", &c->listen_metrics_urls);
}

static const char *check_advertised_peer_urls(struct config *c)
{
    return check_advertised(c, &c->initial_advertise_peer_urls, "initial-advertise-peer-urls", "\"host:port\"");
}

static const char *check_advertised_client_urls(struct config *c)
{
    return check_advertised(c, &c->advertise_client_urls, "advertise-client-urls",
                            "in the format \"host:port\", \"unix:/path/to/socket\" or \"unixs:/path/to/socket\"");
}

static const char *check_clients_can_connect(struct config *c)
{
    return c->listen_client_urls.count > 0 && c->advertise_client_urls.count == 0
               ? "--advertise-client-urls is required when --listen-client-urls is set explicitly"
               : NULL;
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

/* A bare number means hours, or revisions in revision mode. Anything else is parsed as a duration. */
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

/* A destination that is not a URL is a directory. */
const char *config_check_backup_destination(struct config *c)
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

static const char *check_backup_schedule(struct config *c)
{
    struct backup_schedule schedule;
    const char *error = backup_schedule_parse(&c->arena, c->backup_schedule, &schedule);
    return error == NULL ? NULL
                         : arena_printf(&c->arena, "--backup-schedule %s: %s",
                                        gotext_quoted(&c->arena, c->backup_schedule), error);
}

static const char *check_backup_keep(struct config *c)
{
    struct backup_policy keep;
    const char *error = backup_policy_parse(&c->arena, c->backup_keep, &keep);
    return error == NULL
               ? NULL
               : arena_printf(&c->arena, "--backup-keep %s: %s", gotext_quoted(&c->arena, c->backup_keep), error);
}

static const char *check_backup_recipients(struct config *c)
{
    struct age_recipients recipients;
    const char *error =
        *c->backup_encrypt == '\0' ? NULL : age_recipients_parse(&c->arena, c->backup_encrypt, &recipients);
    return error == NULL ? NULL : arena_printf(&c->arena, "--backup-encrypt: %s", error);
}

static const char *check_backups(struct config *c)
{
    uint64_t hold;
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

bool config_audit_is_file(const char *name)
{
    return strcmp(name, "-") != 0 && strncmp(name, CONFIG_AUDIT_SOCKET, strlen(CONFIG_AUDIT_SOCKET)) != 0;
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
    return most != 0 && (*c->audit_log == '\0' || !config_audit_is_file(c->audit_log))
               ? "--audit-log-max needs --audit-log with a file"
               : NULL;
}

static const char *check_upkeep(struct config *c)
{
    if (gates_on(&c->gates, GATE_LEASE_CHECKPOINT_PERSIST) && !gates_on(&c->gates, GATE_LEASE_CHECKPOINT)) {
        return "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint";
    }
    if (c->compact_hash_check_ns < MS) {
        return arena_printf(&c->arena, "--compact-hash-check-time must be >0 (set to %s)",
                            gotext_duration_text(&c->arena, c->compact_hash_check_ns));
    }
    if (c->corrupt_check_ns < 0 || (c->corrupt_check_ns > 0 && c->corrupt_check_ns < MS)) {
        return arena_printf(&c->arena, "--corrupt-check-time %s: expected 0 or at least 1ms",
                            gotext_duration_text(&c->arena, c->corrupt_check_ns));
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
                            gotext_duration_text(&c->arena, c->scrub_interval_ns));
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

/* Rejects the values that kedge does not support. */
static const char *check_partial(struct config *c)
{
    return c->io_threads == 0
               ? NULL
               : arena_printf(&c->arena, "--io-threads %llu: %s", (unsigned long long)c->io_threads, FLAG_UNSUPPORTED);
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

/* --- running all checks ------------------------------------------------------------------------------------------- */

/* Each row has one of the two functions. */
static const struct {
    const char *(*of_values)(struct config *c);
    const char *(*of_sources)(struct config *c, const struct flags_given *given);
} checks[] = {
    {.of_values = check_peer_urls},
    {.of_values = check_client_urls},
    {.of_values = check_http_urls},
    {.of_values = check_metrics_urls},
    {.of_values = check_advertised_peer_urls},
    {.of_values = check_advertised_client_urls},
    {.of_values = config_check_discovery},
    {.of_values = check_times},
    {.of_values = check_clients_can_connect},
    {.of_sources = check_old_config_flag},
    {.of_sources = ignored_check},
    {.of_sources = config_check_tls},
    {.of_values = check_compaction},
    {.of_values = check_upkeep},
    {.of_values = check_tracing},
    {.of_values = check_partial},
    {.of_values = check_backup_schedule},
    {.of_values = check_backup_keep},
    {.of_values = check_backup_recipients},
    {.of_values = config_check_backup_destination},
    {.of_values = check_backups},
    {.of_sources = flags_check_encryption},
    {.of_values = check_audit},
    {.of_values = check_repairs},
};

const char *config_validate(struct config *c, const struct flags_given *given, bool dry_run)
{
    if (!given->file && flags_was_given(given, "listen-client-urls") &&
        !flags_was_given(given, "advertise-client-urls")) {
        c->advertise_client_urls.count = 0;
    }
    const char *error = flags_report(given, check_log(c));
    if (error == NULL && !dry_run) {
        log_configure(c->log_level, c->log_format);
        error = log_outputs_begin(c);
    }
    for (size_t i = 0; error == NULL && i < sizeof checks / sizeof checks[0]; i++) {
        error =
            flags_report(given, checks[i].of_values != NULL ? checks[i].of_values(c) : checks[i].of_sources(c, given));
    }
    if (error == NULL && strcmp(c->name, "default") == 0) {
        log_warn("it isn't recommended to use default name, please set a value for --name. Note that etcd might run "
                 "into issue when multiple members have the same default name",
                 log_str("name", c->name));
    }
    return error;
}
