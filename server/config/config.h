/* A member's validated configuration, from flags, environment variables or a file. Strings and lists live in the
 * config's arena until config_free. */
#ifndef SERVER_CONFIG_CONFIG_H
#define SERVER_CONFIG_CONFIG_H

#include "base/arena.h"
#include "base/log.h"
#include "base/text/url.h"
#include "server/config/feature_gates.h"

struct string_list {
    const char **items; /* sorted, each once */
    size_t count;
};

#define CONFIG_INITIAL_CLUSTER "default=http://localhost:2380" /* --initial-cluster, if it is not given */

/* One name of --initial-cluster. */
struct config_member {
    const char *name;
    struct url_list peer_urls;
};

/* Certificates of one side, clients' or members'. File names: "" = none. */
struct config_tls {
    const char *cert_file, *key_file;               /* the server's pair */
    const char *client_cert_file, *client_key_file; /* shown when this member calls; "" = the server's */
    const char *trusted_ca_file, *crl_file;
    bool cert_auth;
    struct string_list allowed_hostname, allowed_cn; /* count 0 = all */
    bool skip_san_verification;
    bool automatic; /* the member makes its pair, and believes whoever calls or is called */
};

/* Where a member without data finds out who the others are, if not in --initial-cluster: flags --discovery-NAME. */
struct config_discovery {
    const char *srv, *srv_name; /* the domain of DNS, and what distinguishes several clusters in it; "" = not asked */
    const char *token;          /* names the new cluster in another one, that of these endpoints */
    struct string_list endpoints;
    int64_t dial_timeout_ns, request_timeout_ns, keepalive_time_ns, keepalive_timeout_ns;
    bool insecure_transport, skip_verify;
    const char *cert, *key, *cacert, *user, *password;
    const char *fallback;
};

/* Fields are named like their flags; durations carry their unit. Values are effective ones: defaults are filled in. */
struct config {
    struct arena arena;

    /* member */
    const char *name;
    const char *data_dir; /* "<name>.etcd" if not given */
    const char *wal_dir;  /* "" = <data_dir>/member/wal */
    uint64_t snapshot_count, snapshot_catchup_entries;
    uint64_t heartbeat_interval_ms, election_timeout_ms;
    struct url_list listen_peer_urls, listen_client_urls, listen_metrics_urls; /* http or https, host is an address */
    struct url_list listen_client_http_urls; /* none: those of clients serve HTTP too */
    uint64_t max_snapshots, max_wals;        /* files kept, 0 = all */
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
    const char *initial_cluster_state; /* "new" or "existing": of interest only where no data is there yet */
    const char *initial_cluster_token;
    struct config_discovery discovery;
    bool strict_reconfig_check, pre_vote, initial_election_tick_advance;
    int64_t max_learners;
    bool force_new_cluster;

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
    int64_t warning_apply_duration_ns, warning_unary_duration_ns;

    /* log */
    enum log_level log_level;
    enum log_format log_format;
    struct string_list log_outputs; /* "default", "stderr", "stdout", paths */
    bool enable_log_rotation;
    const char *log_rotation_json;

    /* upkeep by itself */
    const char *auto_compaction_mode, *auto_compaction_retention;
    int64_t auto_compaction_period_ns, auto_compaction_revisions; /* of the two texts; both 0 = off */
    int64_t corrupt_check_ns, compact_hash_check_ns;              /* the first 0 = off */
    uint64_t defrag_threshold_mb;

    struct gates gates;
    const char *metrics; /* "basic", "extensive" */
    bool memory_mlock, reuse_port;

    struct {
        bool enabled;
        const char *address, *service_name, *instance_id;
        int64_t sampling_rate; /* of a million */
    } tracing;

    /* kedge's own */
    uint64_t io_threads; /* 0 = all connections on the core's loop */
    const char *etcd_readable_when;
    bool etcd_readable;                 /* what follows from it (server/migrate/etcd_readable.h) */
    bool migrate_disable_auth;          /* at the conversion of etcd's store (server/migrate/convert.h) */
    uint64_t backend_map_bytes;         /* address space for LMDB's map; 0 = as much as is useful */
    uint64_t backend_check_first_bytes; /* a larger store may be checked behind the start */

    const char *backup_schedule, *backup_dir, *backup_keep, *backup_compress,
        *backup_encrypt; /* checked: snapshot/backup_*.h */
    const char *backup_credentials;
    int64_t backup_log_ns; /* 0 = the log is not archived */
    const char *backup_log_hold;

    const char *audit_log, *audit; /* "" = none; "deletes", "writes", "all" */
    const char *audit_log_max;
    bool audit_strict;

    /* raw texts that config.c turns into the fields above */
    const char *log_level_text, *log_format_text, *logger;
    const char *config_file;
    bool print_version;
};

/* Reads argv and the environment (variables ETCD_<FLAG>, for kedge's own flags KEDGE_<FLAG>), checks everything, and
 * sets up the log. Returns CONFIG_SERVE, or the exit status that the program should end with: what there was to say
 * (usage, version, an error that names the flag) has then been said. etcd's statuses: 2 for a bad flag, 1 for a bad
 * setting. */
#define CONFIG_SERVE (-1)
int config_load(struct config *c, int argc, char **argv, char **env);
void config_free(struct config *c);

/* config_tls.c: NULL, or what is wrong with certificates' flags. Warns of those that have no effect. */
const char *config_check_tls(struct config *c);

/* --- the initial cluster: of meaning only for a member without data ----------------------------------------------- */

/* --initial-cluster's text into initial_members (config_load does it). NULL, or the error. */
const char *config_parse_members(struct config *c);

/* NULL, or why --discovery-NAME can't be as they are. With them there is no default of --initial-cluster. */
const char *config_check_discovery(struct config *c);

/* NULL, or why a member cannot begin with this configuration (etcd's words, in the config's arena): the own name is not
 * in --initial-cluster, a URL is there twice, or (state "new") the own URLs are not those advertised. Names may be
 * resolved, for up to 30 s. */
const char *config_check_bootstrap(struct config *c);

/* The peer URLs of the own name in --initial-cluster, or NULL. */
const struct config_member *config_self(const struct config *c);
/* Did two members get the same name? NULL, or advice: this one's has addresses that it doesn't advertise. */
const char *config_twin(struct config *c);

/* "m1=http://a:1,m2=http://b:1": what etcd prints of these members. */
const char *config_members_text(struct arena *arena, const struct config_member *members, size_t count);

/* Are the two the same URLs, if need be after resolving their hosts (tried for timeout_s seconds)? NULL, or why not. */
const char *config_same_urls(struct arena *arena, const struct url_list *a, const struct url_list *b,
                             unsigned timeout_s);

#endif
