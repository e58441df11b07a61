/* A member's validated configuration, from flags, environment variables or a file. Strings and lists live in the
 * config's arena until config_free. */
#ifndef SERVER_CONFIG_CONFIG_H
#define SERVER_CONFIG_CONFIG_H

#include "base/arena.h"
#include "base/log.h"
#include "base/text/url.h"
#include "core/repair/self_heal.h"
#include "server/config/feature_gates.h"

struct string_list {
    const char **items; /* sorted, without duplicates */
    size_t count;
};

#define CONFIG_INITIAL_CLUSTER "default=http://localhost:2380" /* --initial-cluster, if it is not given */

/* One member in --initial-cluster. */
struct config_member {
    const char *name;
    struct url_list peer_urls;
};

/* TLS settings for clients or for peers. An empty file name means none. */
struct config_tls {
    const char *cert_file, *key_file;               /* the server's pair */
    const char *client_cert_file, *client_key_file; /* for outgoing connections; "" = the server's */
    const char *trusted_ca_file, *crl_file;
    bool cert_auth;
    struct string_list allowed_hostname, allowed_cn; /* count 0 = all */
    bool skip_san_verification;
    bool automatic; /* auto TLS: self-signed, and the other side is not verified */
};

/* The --discovery-* flags: how a new member finds its peers without --initial-cluster. */
struct config_discovery {
    const char *srv, *srv_name; /* DNS domain and service name suffix; "" = no DNS discovery */
    const char *token;          /* identifies the new cluster in the discovery service */
    struct string_list endpoints;
    int64_t dial_timeout_ns, request_timeout_ns, keepalive_time_ns, keepalive_timeout_ns;
    bool insecure_transport, skip_verify;
    const char *cert, *key, *cacert, *user, *password;
    const char *fallback;
};

/* Fields are named after their flags, and durations end in their unit. Defaults are already filled in. */
struct config {
    struct arena arena;

    /* member */
    const char *name;
    const char *data_dir; /* "<name>.etcd" if not given */
    const char *wal_dir;  /* "" = <data_dir>/member/wal */
    uint64_t snapshot_count, snapshot_catchup_entries;
    uint64_t heartbeat_interval_ms, election_timeout_ms;
    struct url_list listen_peer_urls, listen_client_urls, listen_metrics_urls; /* http or https, host is an address */
    struct url_list listen_client_http_urls; /* empty: the client URLs also serve HTTP */
    uint64_t max_snapshots, max_wals;        /* files kept, 0 = all */
    bool etcd_log_retention;                 /* an etcd flag sets how much of the Raft log is kept */
    int64_t quota_backend_bytes;             /* > 0, or negative: no quota */
    int64_t backend_batch_interval_ns;
    uint64_t max_txn_ops, max_request_bytes, max_concurrent_streams;
    int64_t grpc_keepalive_min_time_ns, grpc_keepalive_interval_ns, grpc_keepalive_timeout_ns; /* 0 = off */
    bool unsafe_no_fsync;

    /* clustering */
    struct url_list initial_advertise_peer_urls, advertise_client_urls;
    const char *initial_cluster;           /* the text, for logs */
    struct config_member *initial_members; /* the same, parsed; sorted by name */
    size_t initial_member_count;
    const char *initial_cluster_state; /* "new" or "existing"; ignored once there is data */
    const char *initial_cluster_token;
    struct config_discovery discovery;
    bool strict_reconfig_check, pre_vote, initial_election_tick_advance;
    int64_t max_learners;
    bool has_own_peer_urls; /* initial_advertise_peer_urls is not a default */
    bool force_new_cluster, repeat_force_new_cluster;

    const char *auth_token;
    uint64_t auth_token_ttl_s, bcrypt_cost;

    /* TLS */
    struct config_tls client_tls, peer_tls;
    struct string_list cipher_suites;
    const char *tls_min_version, *tls_max_version;
    uint64_t self_signed_cert_validity; /* years */

    /* clients */
    struct string_list cors;           /* origins; "*" = all */
    struct string_list host_whitelist; /* host names; "*" or none = all */
    bool enable_grpc_gateway;
    int64_t watch_progress_notify_interval_ns;
    const char *watch_progress; /* "prompt" or "etcd" */
    int64_t warning_apply_duration_ns, warning_unary_duration_ns;

    /* log */
    enum log_level log_level;
    enum log_format log_format;
    struct string_list log_outputs; /* "default", "stderr", "stdout", paths */
    bool enable_log_rotation;
    const char *log_rotation_json;

    /* automatic maintenance */
    const char *auto_compaction_mode, *auto_compaction_retention;
    int64_t auto_compaction_period_ns, auto_compaction_revisions; /* parsed from the above; both 0 = off */
    int64_t corrupt_check_ns, compact_hash_check_ns;              /* corrupt_check_ns: 0 = off */
    uint64_t defrag_threshold_mb;

    struct gates gates;
    const char *metrics; /* "basic", "extensive" */
    bool memory_mlock, reuse_port;

    struct {
        bool enabled;
        const char *address, *service_name, *instance_id;
        int64_t sampling_rate; /* per million */
    } tracing;

    /* kedge's own */
    const char *cluster_name;   /* only for display; "" = none */
    const char *bootstrap_file; /* "" = none; otherwise an empty member founds a cluster only if this file exists */
    uint64_t io_threads;        /* only 0 is supported */
    const char *etcd_readable_when;
    bool etcd_readable;                 /* the effective value (server/migrate/etcd_readable.h) */
    bool migrate_disable_auth;          /* see server/migrate/convert.h */
    uint64_t backend_map_bytes;         /* address space for LMDB's map; 0 = as much as is useful */
    uint64_t backend_check_first_bytes; /* a larger database may be verified after startup */

    const char *backup_schedule, *backup_dir, *backup_keep, *backup_compress,
        *backup_encrypt; /* validated by snapshot/backup/ */
    const char *backup_credentials;
    int64_t backup_log_ns; /* 0 = the log is not archived */
    const char *backup_log_hold;

    const char *audit_log, *audit; /* "" = none; "deletes", "writes", "all" */
    const char *audit_log_max;
    bool audit_strict;

    const char *self_heal_text;
    enum self_heal self_heal;
    int64_t scrub_interval_ns; /* 0 = only on request */
    uint64_t leader_priority;

    /* raw strings that are parsed into the fields above */
    const char *log_level_text, *log_format_text, *logger;
    const char *config_file, *env_file;
    struct bytes config_text; /* what that file held */
    bool print_version, check_config;
};

#define CONFIG_DEFAULT_QUOTA (INT64_C(2) << 30) /* for --quota-backend-bytes=0 */

/* Reads argv and the environment (ETCD_<FLAG>, or KEDGE_<FLAG> for kedge's own flags), validates everything and sets
 * up logging. Returns CONFIG_SERVE, or the exit status after printing the usage, the version or an error. As in
 * etcd, the status is 2 for a bad flag and 1 for a bad setting. */
#define CONFIG_SERVE (-1)
int config_load(struct config *c, int argc, char **argv, char **env);
void config_free(struct config *c);

/* Reads a member's command line and environment as config_load does, but prints no usage and opens no log output.
 * Returns NULL or the error. Call config_free in either case. */
const char *config_load_for_tool(struct config *c, int argc, char **argv, char **env);
/* The same for the text of a configuration file that is meant for another host. Fills in no dependent defaults. */
const char *config_load_text(struct config *c, struct bytes text);
/* The configuration file that the command line or the environment names, or "". */
const char *config_file_of(struct arena *arena, int argc, char **argv, char **env);
/* The value of --env-file, or "". */
const char *config_env_file_of(struct arena *arena, int argc, char **argv);

/* Whether the command line has --check-config. No variable or configuration file can ask for a check. */
bool config_asks_for_check(int argc, char **argv);
/* Like config_load, but logs every error, continues after it, and opens no log output. The settings may therefore be
 * invalid. Returns false if they cannot be read at all. */
bool config_load_for_check(struct config *c, int argc, char **argv, char **env);
/* Validates the syntax of --backup-dir and --backup-credentials. Returns NULL or the error. */
const char *config_check_backup_destination(struct config *c);
/* Validates --self-signed-cert-validity. Returns NULL or the error. */
const char *config_check_cert_years(uint64_t years);

/* Whether the value of --audit-log names a file, and not standard output or a socket. */
#define CONFIG_AUDIT_SOCKET "unix:"
bool config_audit_is_file(const char *name);

/* Which of the member's URLs for clients, or for peers, require a certificate. */
enum config_mutual_tls {
    MUTUAL_TLS_NONE,
    MUTUAL_TLS_SOME, /* other hosts can also reach an http URL */
    MUTUAL_TLS_ALL,
};
/* tls is &c->client_tls or &c->peer_tls. */
enum config_mutual_tls config_mutual_tls(const struct config *c, const struct config_tls *tls);

/* --- the initial cluster: used only by a member without data ------------------------------------------------------ */

/* Parses --initial-cluster into initial_members; config_load calls it. Returns NULL or the error. */
const char *config_parse_members(struct config *c);

/* Validates the --discovery-* flags. With them, --initial-cluster has no default. Returns NULL or the error. */
const char *config_check_discovery(struct config *c);

/* Returns NULL, or etcd's error (in the config's arena) if the member cannot bootstrap: its name is not in
 * --initial-cluster, a URL is duplicated, or (state "new") its URLs differ from the advertised ones. May spend up to
 * 30 s resolving host names. */
const char *config_check_bootstrap(struct config *c);

/* This member's entry in --initial-cluster, or NULL. */
const struct config_member *config_self(const struct config *c);
/* Detects two members with the same name: this member's name has URLs that it does not advertise. Returns NULL or
 * advice. */
const char *config_duplicate_name_advice(struct config *c);

/* Formats the members as etcd does: "m1=http://a:1,m2=http://b:1". */
const char *config_members_text(struct arena *arena, const struct config_member *members, size_t count);

/* Compares two URL lists, resolving their hosts for up to timeout_s seconds if needed. Returns NULL if they are
 * equal, otherwise the error. */
const char *config_same_urls(struct arena *arena, const struct url_list *a, const struct url_list *b,
                             unsigned timeout_s);

#endif
