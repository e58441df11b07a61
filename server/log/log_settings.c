/* Formats the configuration for the startup log line. The fields that describe etcd's Go build are left out. */
#include "server/log/log_settings.h"

#include "base/text/redact.h"
#include "base/version.h"
#include "raft/wal/wal.h"
#include "server/cluster/local_address.h"
#include <openssl/evp.h>
#include <stdlib.h>

#define NS_PER_MS 1000000

static const char *secret(const char *text)
{
    return *text == '\0' ? "" : REDACTED;
}

static const char *append_item(struct arena *arena, const char *list, const char *item)
{
    return arena_printf(arena, "%s%s%s", list, *list == '\0' ? "" : ",", item);
}

static const char *const *urls(struct arena *arena, const struct url_list *list)
{
    const char **texts = arena_zalloc(arena, (list->count + 1) * sizeof *texts);
    for (size_t i = 0; i < list->count; i++) {
        texts[i] = redact_url(arena, list->items[i].text);
    }
    return texts;
}

static const char *const *strings(struct arena *arena, const struct string_list *list)
{
    const char **texts = arena_zalloc(arena, (list->count + 1) * sizeof *texts);
    for (size_t i = 0; i < list->count; i++) {
        texts[i] = list->items[i];
    }
    return texts;
}

static const char *initial_cluster(struct arena *arena, const struct config *c)
{
    const char *text = "";
    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct config_member *member = &c->initial_members[i];
        for (const char *const *url = urls(arena, &member->peer_urls); *url != NULL; url++) {
            text = append_item(arena, text, arena_printf(arena, "%s=%s", member->name, *url));
        }
    }
    return text;
}

static const char *discovery_endpoints(struct arena *arena, const struct config_discovery *discovery)
{
    const char *text = "";
    for (size_t i = 0; i < discovery->endpoints.count; i++) {
        text = append_item(arena, text, redact_url(arena, discovery->endpoints.items[i]));
    }
    return text;
}

/* As in etcd, only the gates that were set are listed. */
static const char *feature_gates(struct arena *arena, const struct gates *gates)
{
    const char *text = "";
    for (size_t i = 0; i < GATE_COUNT; i++) {
        if (gates->named[i]) {
            text = append_item(arena, text,
                               arena_printf(arena, "%s=%s", gates_table[i].name, gates->on[i] ? "true" : "false"));
        }
    }
    return text;
}

/* An unreadable directory is reported later, when the member opens it. */
static bool has_wal(struct arena *arena, const struct config *c)
{
    const char *dir = *c->wal_dir != '\0' ? c->wal_dir : arena_printf(arena, "%s/member/wal", c->data_dir);
    bool exists = false;
    char *reason = NULL;
    const int error = wal_exists(wal_fs_posix(), dir, &exists, &reason);
    free(reason);
    return error == 0 && exists;
}

static void write_line(struct arena *arena, const struct config *c)
{
    const struct config_discovery *d = &c->discovery;
    const bool initialized = has_wal(arena, c);
    struct address source;
    /* etcd prints a number of revisions as that many nanoseconds. */
    const int64_t retention = c->auto_compaction_period_ns + c->auto_compaction_revisions;
    log_info(
        "starting an etcd server", log_str("etcd-version", VERSION_ETCD), log_str("kedge-version", VERSION_KEDGE),
        log_str("git-sha", version_commit()), log_bool("member-initialized", initialized), log_str("name", c->name),
        log_str("data-dir", c->data_dir), log_str("wal-dir", c->wal_dir), log_str("wal-dir-dedicated", c->wal_dir),
        log_str("member-dir", arena_printf(arena, "%s/member", c->data_dir)),
        log_bool("force-new-cluster", c->force_new_cluster),
        log_duration("heartbeat-interval", c->heartbeat_interval_ms * NS_PER_MS),
        log_duration("election-timeout", c->election_timeout_ms * NS_PER_MS),
        log_bool("initial-election-tick-advance", c->initial_election_tick_advance),
        log_uint("snapshot-count", c->snapshot_count), log_uint("max-wals", c->max_wals),
        log_uint("max-snapshots", c->max_snapshots), log_uint("snapshot-catchup-entries", c->snapshot_catchup_entries),
        log_strs("initial-advertise-peer-urls", urls(arena, &c->initial_advertise_peer_urls)),
        log_strs("listen-peer-urls", urls(arena, &c->listen_peer_urls)),
        log_strs("advertise-client-urls", urls(arena, &c->advertise_client_urls)),
        log_strs("listen-client-urls", urls(arena, &c->listen_client_urls)),
        log_strs("listen-metrics-urls", urls(arena, &c->listen_metrics_urls)),
        log_str("local-address", local_address_find(c, &source)), log_strs("cors", strings(arena, &c->cors)),
        log_strs("host-whitelist", strings(arena, &c->host_whitelist)),
        log_str("initial-cluster", initialized ? "" : initial_cluster(arena, c)),
        log_str("initial-cluster-state", c->initial_cluster_state),
        log_str("initial-cluster-token", initialized ? "" : secret(c->initial_cluster_token)),
        log_int("quota-backend-bytes", c->quota_backend_bytes), log_uint("max-request-bytes", c->max_request_bytes),
        log_uint("max-concurrent-streams", c->max_concurrent_streams), log_bool("pre-vote", c->pre_vote),
        log_str("feature-gates", feature_gates(arena, &c->gates)),
        log_bool("initial-corrupt-check", gates_on(&c->gates, GATE_INITIAL_CORRUPT_CHECK)),
        log_duration("corrupt-check-time-interval", c->corrupt_check_ns),
        log_duration("compact-check-time-interval", c->compact_hash_check_ns),
        log_str("auto-compaction-mode", c->auto_compaction_mode), log_duration("auto-compaction-retention", retention),
        log_duration("auto-compaction-interval", retention), log_str("discovery-token", secret(d->token)),
        log_str("discovery-endpoints", discovery_endpoints(arena, d)),
        log_duration("discovery-dial-timeout", d->dial_timeout_ns),
        log_duration("discovery-request-timeout", d->request_timeout_ns),
        log_duration("discovery-keepalive-time", d->keepalive_time_ns),
        log_duration("discovery-keepalive-timeout", d->keepalive_timeout_ns),
        log_bool("discovery-insecure-transport", d->insecure_transport),
        log_bool("discovery-insecure-skip-tls-verify", d->skip_verify), log_str("discovery-cert", d->cert),
        log_str("discovery-key", d->key), log_str("discovery-cacert", d->cacert),
        log_str("discovery-user", secret(d->user)), log_int("max-learners", c->max_learners),
        log_str("v2-deprecation", "write-only"));
}

void log_settings(const struct config *config)
{
    struct arena arena = {0};
    write_line(&arena, config);
    arena_free(&arena);
    if (EVP_default_properties_is_fips_enabled(NULL) == 1) {
        log_info("OpenSSL is in FIPS mode", log_str("openssl-version", OpenSSL_version(OPENSSL_VERSION_STRING)));
    }
}
