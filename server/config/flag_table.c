/* Every flag of etcd 3.7.1, and kedge's own (facts: server-flags.tsv). Help is shown in this order. */
#include "server/config/flags.h"

#define MEMBER "Member"
#define CLUSTERING "Clustering"
#define SECURITY "Security"
#define AUTH "Auth"
#define METRICS "Metrics and tracing"
#define LOGGING "Logging"
#define UNSAFE "Unsafe"
#define OWN "kedge extensions"

#define AT(field) offsetof(struct config, field)
#define ROW(agreement, name, type, preset, field, section, help)                                                       \
    {                                                                                                                  \
        name, type, FLAG_WORKS, preset, NULL, AT(field), section, help, agreement                                      \
    }
#define WORKS(...) ROW(FLAG_MAY_DIFFER, __VA_ARGS__)
#define SHOULD_AGREE(...) ROW(FLAG_SHOULD_AGREE, __VA_ARGS__)
#define MUST_AGREE(...) ROW(FLAG_MUST_AGREE, __VA_ARGS__)
#define MOOT(name, type, preset, section, why)                                                                         \
    {                                                                                                                  \
        name, type, FLAG_NO_EFFECT, preset, NULL, FLAG_NO_FIELD, section, why, FLAG_MAY_DIFFER                         \
    }
#define MUTE(name)                                                                                                     \
    {                                                                                                                  \
        name, FLAG_IGNORED, FLAG_MUTE, "", NULL, FLAG_NO_FIELD, NULL, NULL, FLAG_MAY_DIFFER                            \
    }

/* clang-format off */
const struct flag_info flag_table[] = {
    WORKS("name", FLAG_STRING, "default", name, MEMBER, "name of this member; must be unique in the cluster"),
    WORKS("data-dir", FLAG_STRING, "", data_dir, MEMBER, "path to the data directory; empty = NAME.etcd"),
    WORKS("wal-dir", FLAG_STRING, "", wal_dir, MEMBER,
          "path to a dedicated directory for the write-ahead log (WAL); empty = inside the data directory"),
    WORKS("listen-client-urls", FLAG_URLS, "http://localhost:2379", listen_client_urls, MEMBER,
          "URLs to listen on for client traffic; each serves both gRPC and HTTP"),
    WORKS("listen-peer-urls", FLAG_URLS, "http://localhost:2380", listen_peer_urls, MEMBER,
          "URLs to listen on for peer traffic"),
    WORKS("listen-metrics-urls", FLAG_URLS, "", listen_metrics_urls, MEMBER,
          "additional URLs that serve only the metrics, health and status endpoints"),
    WORKS("listen-client-http-urls", FLAG_URLS, "", listen_client_http_urls, MEMBER,
          "URLs to listen on for HTTP client traffic (gateway, health, metrics); if set, --listen-client-urls serves "
          "only gRPC"),
    WORKS("snapshot-count", FLAG_UINT, "10000", snapshot_count, MEMBER,
          "number of log entries between checkpoints (etcd's WAL snapshot records)"),
    MUST_AGREE("heartbeat-interval", FLAG_UINT, "100", heartbeat_interval_ms, MEMBER,
          "heartbeat interval in milliseconds"),
    MUST_AGREE("election-timeout", FLAG_UINT, "1000", election_timeout_ms, MEMBER,
          "election timeout in milliseconds; at least 5 times --heartbeat-interval, at most 50000"),
    WORKS("initial-election-tick-advance", FLAG_BOOL, "true", initial_election_tick_advance, MEMBER,
          "shorten the first election timeout after startup, once peers are reachable"),
    WORKS("max-snapshots", FLAG_UINT, "5", max_snapshots, MEMBER,
          "maximum number of checkpoint (.snap) files to keep; 0 = unlimited (deprecated in etcd)"),
    WORKS("max-wals", FLAG_UINT, "5", max_wals, MEMBER,
          "maximum number of WAL segments to keep; 0 = unlimited. Unless this flag, --snapshot-count or "
          "--snapshot-catchup-entries is set, kedge also keeps the last 10 minutes, up to half the database size"),
    WORKS("memory-mlock", FLAG_BOOL, "false", memory_mlock, MEMBER,
          "lock database pages in memory once they have been read; requires CAP_IPC_LOCK or an unlimited memlock "
          "limit"),
    MUST_AGREE("quota-backend-bytes", FLAG_INT, "0", quota_backend_bytes, MEMBER,
          "database size at which writes are rejected; 0 = 2 GiB, negative = no quota"),
    MOOT("backend-bbolt-freelist-type", FLAG_STRING, "map", MEMBER,
         "no effect: the backend is LMDB, which has only one freelist type"),
    WORKS("backend-batch-interval", FLAG_DURATION, "0s", backend_batch_interval_ns, MEMBER,
          "maximum time before changes are committed to the backend; 0 = 100ms, or up to 10s for a small batch"),
    MOOT("backend-batch-limit", FLAG_INT, "0", MEMBER,
         "no effect: changes are committed after --backend-batch-interval, or when they reach 16 MiB"),
    MUST_AGREE("max-txn-ops", FLAG_UINT, "128", max_txn_ops, MEMBER, "maximum number of operations in a transaction"),
    MUST_AGREE("max-request-bytes", FLAG_UINT, "1572864", max_request_bytes, MEMBER,
          "maximum size of a client request in bytes"),
    SHOULD_AGREE("max-concurrent-streams", FLAG_UINT32, "4294967295", max_concurrent_streams, MEMBER,
          "maximum number of concurrent streams per client connection"),
    SHOULD_AGREE("grpc-keepalive-min-time", FLAG_DURATION, "5s", grpc_keepalive_min_time_ns, MEMBER,
          "minimum interval between a client's pings; a client that pings more often is disconnected"),
    WORKS("grpc-keepalive-interval", FLAG_DURATION, "2h0m0s", grpc_keepalive_interval_ns, MEMBER,
          "idle time after which the server pings a client; 0 = 2h. Even without pings, an idle client whose host is "
          "down is detected within 3m"),
    WORKS("grpc-keepalive-timeout", FLAG_DURATION, "20s", grpc_keepalive_timeout_ns, MEMBER,
          "time to wait for the response to a ping before closing the connection"),
    SHOULD_AGREE("enable-grpc-gateway", FLAG_BOOL, "true", enable_grpc_gateway, MEMBER,
          "serve the JSON gateway for the gRPC API"),
    SHOULD_AGREE("watch-progress-notify-interval", FLAG_DURATION, "0s", watch_progress_notify_interval_ns, MEMBER,
          "interval between progress notifications on an idle watch; 0 = 10m"),
    WORKS("socket-reuse-port", FLAG_BOOL, "false", reuse_port, MEMBER,
          "set SO_REUSEPORT, so that another process can listen on the same addresses; a client may reach either "
          "process"),
    MOOT("socket-reuse-address", FLAG_BOOL, "false", MEMBER, "no effect: SO_REUSEADDR is always set"),
    MOOT("raft-read-timeout", FLAG_DURATION, "5s", MEMBER,
         "no effect: peer timeouts are derived from --heartbeat-interval and --election-timeout"),
    MOOT("raft-write-timeout", FLAG_DURATION, "5s", MEMBER,
         "no effect: peer timeouts are derived from --heartbeat-interval and --election-timeout"),
    WORKS("snapshot-catchup-entries", FLAG_UINT, "5000", snapshot_catchup_entries, MEMBER,
          "number of log entries to keep before the last checkpoint, so that slow followers can catch up"),
    MUST_AGREE("max-learners", FLAG_INT, "1", max_learners, MEMBER, "maximum number of learners in the cluster"),
    MOOT("compaction-batch-limit", FLAG_INT, "0", MEMBER,
         "no effect: compaction runs in small steps that do not block requests"),
    MOOT("compaction-sleep-interval", FLAG_DURATION, "0s", MEMBER,
         "no effect: compaction runs in small steps that do not block requests"),
    SHOULD_AGREE("compact-hash-check-time", FLAG_DURATION, "1m0s", compact_hash_check_ns, MEMBER,
          "interval between comparisons of the members' compaction hashes; requires the CompactHashCheck feature gate"),
    SHOULD_AGREE("corrupt-check-time", FLAG_DURATION, "0s", corrupt_check_ns, MEMBER,
          "interval between corruption checks, in which the leader compares all members' data; 0 = disabled"),
    MOOT("downgrade-check-time", FLAG_DURATION, "5s", MEMBER,
         "no effect: a downgrade is complete when no member runs this version, which the other members detect"),
    WORKS("warning-apply-duration", FLAG_DURATION, "100ms", warning_apply_duration_ns, MEMBER,
          "log a warning, with a trace of its steps, for a read or write that takes longer than this"),
    WORKS("warning-unary-request-duration", FLAG_DURATION, "300ms", warning_unary_duration_ns, MEMBER,
          "log a warning for any unary request that takes longer than this"),
    WORKS("bootstrap-defrag-threshold-megabytes", FLAG_UINT, "0", defrag_threshold_mb, MEMBER,
          "defragment after startup if the database file has at least this many MiB of free space; 0 = disabled"),
    SHOULD_AGREE("feature-gates", FLAG_GATES, "", gates, MEMBER,
          "comma-separated Name=true or Name=false pairs that enable or disable features; may be repeated"),
    WORKS("config-file", FLAG_STRING, "", config_file, MEMBER,
          "path to a YAML or JSON configuration file; if set, all other etcd flags and environment variables are "
          "ignored"),

    WORKS("initial-advertise-peer-urls", FLAG_URLS, "http://localhost:2380", initial_advertise_peer_urls, CLUSTERING,
          "this member's peer URLs to advertise to the rest of the cluster"),
    WORKS("initial-cluster", FLAG_STRING, CONFIG_INITIAL_CLUSTER, initial_cluster, CLUSTERING,
          "initial members of the cluster, as NAME=PEER-URL,..."),
    {"initial-cluster-state", FLAG_ENUM, FLAG_WORKS, "new", "new|existing", AT(initial_cluster_state), CLUSTERING,
     "new to bootstrap a cluster, or existing to join a running one; ignored once the member has data",
     FLAG_MAY_DIFFER},
    WORKS("initial-cluster-token", FLAG_STRING, "etcd-cluster", initial_cluster_token, CLUSTERING,
          "token from which the cluster and member IDs are derived; use a unique token for each cluster"),
    WORKS("advertise-client-urls", FLAG_URLS, "http://localhost:2379", advertise_client_urls, CLUSTERING,
          "this member's client URLs to advertise to clients; required if --listen-client-urls is set"),
    MUST_AGREE("strict-reconfig-check", FLAG_BOOL, "true", strict_reconfig_check, CLUSTERING,
          "reject membership changes that would cause a loss of quorum"),
    MUST_AGREE("pre-vote", FLAG_BOOL, "true", pre_vote, CLUSTERING,
          "enable Raft pre-vote: a member starts an election only if it could win it"),
    MUST_AGREE("auto-compaction-mode", FLAG_STRING, "periodic", auto_compaction_mode, CLUSTERING,
          "how to interpret --auto-compaction-retention: periodic or revision"),
    MUST_AGREE("auto-compaction-retention", FLAG_STRING, "0", auto_compaction_retention, CLUSTERING,
          "history to keep when compacting automatically: a duration (such as 5m; a plain number means hours) or a "
          "number of revisions; 0 = disabled"),
    {"v2-deprecation", FLAG_ENUMS, FLAG_MUTE, "", "not-yet|write-only|write-only-skip-check|write-only-drop-data|gone",
     FLAG_NO_FIELD, CLUSTERING, "no effect, as in etcd", FLAG_MAY_DIFFER},
    WORKS("discovery-srv", FLAG_STRING, "", discovery.srv, CLUSTERING,
          "domain whose DNS SRV records (_etcd-server-ssl._tcp, _etcd-server._tcp) list the initial members; "
          "replaces --initial-cluster"),
    WORKS("discovery-srv-name", FLAG_STRING, "", discovery.srv_name, CLUSTERING,
          "suffix for the SRV service name (_etcd-server-NAME._tcp), to run several clusters in one domain"),
    WORKS("discovery-token", FLAG_STRING, "", discovery.token, CLUSTERING,
          "token for bootstrapping through a discovery service (another cluster); members register under "
          "/_etcd/registry/TOKEN"),
    WORKS("discovery-endpoints", FLAG_STRINGS, "", discovery.endpoints, CLUSTERING,
          "client endpoints of the discovery service"),
    WORKS("discovery-dial-timeout", FLAG_DURATION, "2s", discovery.dial_timeout_ns, CLUSTERING,
          "timeout for connecting to the discovery service"),
    WORKS("discovery-request-timeout", FLAG_DURATION, "5s", discovery.request_timeout_ns, CLUSTERING,
          "timeout for a request to the discovery service"),
    WORKS("discovery-keepalive-time", FLAG_DURATION, "2s", discovery.keepalive_time_ns, CLUSTERING,
          "idle time after which the discovery service is pinged"),
    WORKS("discovery-keepalive-timeout", FLAG_DURATION, "6s", discovery.keepalive_timeout_ns, CLUSTERING,
          "time to wait for the discovery service to respond to a ping before closing the connection"),
    WORKS("discovery-insecure-transport", FLAG_BOOL, "true", discovery.insecure_transport, CLUSTERING,
          "connect without TLS to discovery endpoints that have no scheme"),
    WORKS("discovery-insecure-skip-tls-verify", FLAG_BOOL, "false", discovery.skip_verify, CLUSTERING,
          "do not verify the discovery service's certificate"),
    WORKS("discovery-cert", FLAG_STRING, "", discovery.cert, CLUSTERING,
          "client certificate to present to the discovery service"),
    WORKS("discovery-key", FLAG_STRING, "", discovery.key, CLUSTERING, "private key for --discovery-cert"),
    WORKS("discovery-cacert", FLAG_STRING, "", discovery.cacert, CLUSTERING,
          "CA bundle for verifying the discovery service; empty = the system's CAs"),
    WORKS("discovery-user", FLAG_STRING, "", discovery.user, CLUSTERING,
          "user name for the discovery service, or user:password"),
    WORKS("discovery-password", FLAG_STRING, "", discovery.password, CLUSTERING, "password for --discovery-user"),
    {"discovery-fallback", FLAG_ENUM, FLAG_WORKS, "exit", "exit|proxy", AT(discovery.fallback), CLUSTERING,
     "what to do if discovery fails; proxy is refused if discovery is used, because etcd has removed the v2 proxy",
     FLAG_MAY_DIFFER},

    SHOULD_AGREE("cors", FLAG_ORIGINS, "*", cors, SECURITY,
          "comma-separated origins that are allowed to make cross-origin (CORS) requests"),
    WORKS("host-whitelist", FLAG_STRINGS, "*", host_whitelist, SECURITY,
          "comma-separated host names that are accepted in the Host header of HTTP requests"),
    WORKS("cert-file", FLAG_STRING, "", client_tls.cert_file, SECURITY,
          "TLS server certificate for client connections; reloaded when the file changes"),
    WORKS("key-file", FLAG_STRING, "", client_tls.key_file, SECURITY, "private key for --cert-file"),
    WORKS("client-cert-file", FLAG_STRING, "", client_tls.client_cert_file, SECURITY,
          "client certificate with which etcd's gateway connects to its own server; kedge does not need one"),
    WORKS("client-key-file", FLAG_STRING, "", client_tls.client_key_file, SECURITY,
          "private key for --client-cert-file"),
    MUST_AGREE("client-cert-auth", FLAG_BOOL, "false", client_tls.cert_auth, SECURITY,
          "require clients to present a valid certificate (mutual TLS)"),
    MUST_AGREE("client-crl-file", FLAG_STRING, "", client_tls.crl_file, SECURITY,
          "certificate revocation list (CRL) for client certificates, in DER format"),
    MUST_AGREE("client-cert-allowed-hostname", FLAG_STRINGS, "", client_tls.allowed_hostname, SECURITY,
          "accept only client certificates that are valid for one of these host names"),
    MUST_AGREE("trusted-ca-file", FLAG_STRING, "", client_tls.trusted_ca_file, SECURITY,
          "CA bundle for verifying client certificates; if set, clients must present a certificate"),
    WORKS("auto-tls", FLAG_BOOL, "false", client_tls.automatic, SECURITY,
          "generate a self-signed certificate for client connections, unless --cert-file is set"),
    WORKS("peer-cert-file", FLAG_STRING, "", peer_tls.cert_file, SECURITY,
          "TLS certificate for peer connections, used as both server and client certificate"),
    WORKS("peer-key-file", FLAG_STRING, "", peer_tls.key_file, SECURITY, "private key for --peer-cert-file"),
    WORKS("peer-client-cert-file", FLAG_STRING, "", peer_tls.client_cert_file, SECURITY,
          "client certificate for outgoing peer connections; empty = use --peer-cert-file"),
    WORKS("peer-client-key-file", FLAG_STRING, "", peer_tls.client_key_file, SECURITY,
          "private key for --peer-client-cert-file"),
    MUST_AGREE("peer-client-cert-auth", FLAG_BOOL, "false", peer_tls.cert_auth, SECURITY,
          "require peers to present a valid certificate (mutual TLS)"),
    SHOULD_AGREE("peer-trusted-ca-file", FLAG_STRING, "", peer_tls.trusted_ca_file, SECURITY,
          "CA bundle for verifying peer certificates; if set, peers must present a certificate"),
    WORKS("peer-cert-allowed-cn", FLAG_STRINGS, "", peer_tls.allowed_cn, SECURITY,
          "accept only peer certificates that have one of these common names (CN)"),
    WORKS("peer-cert-allowed-hostname", FLAG_STRINGS, "", peer_tls.allowed_hostname, SECURITY,
          "accept only peer certificates that are valid for one of these host names"),
    WORKS("peer-auto-tls", FLAG_BOOL, "false", peer_tls.automatic, SECURITY,
          "generate a self-signed certificate for peer connections, unless --peer-cert-file is set; peer "
          "certificates are then not verified"),
    MUST_AGREE("peer-crl-file", FLAG_STRING, "", peer_tls.crl_file, SECURITY,
          "certificate revocation list (CRL) for peer certificates, in DER format"),
    WORKS("peer-skip-client-san-verification", FLAG_BOOL, "false", peer_tls.skip_san_verification, SECURITY,
          "accept peer connections from addresses that are not in the SAN of the peer's certificate"),
    WORKS("self-signed-cert-validity", FLAG_UINT, "1", self_signed_cert_validity, SECURITY,
          "validity of generated self-signed certificates, in years"),
    SHOULD_AGREE("cipher-suites", FLAG_STRINGS, "", cipher_suites, SECURITY,
          "comma-separated TLS 1.2 cipher suites to allow, by their Go names"),
    SHOULD_AGREE("tls-min-version", FLAG_STRING, "TLS1.2", tls_min_version, SECURITY,
          "minimum TLS version: TLS1.2 or TLS1.3"),
    WORKS("tls-max-version", FLAG_STRING, "", tls_max_version, SECURITY,
          "maximum TLS version: TLS1.2 or TLS1.3; empty = the latest"),

    MUST_AGREE("auth-token", FLAG_STRING, "simple", auth_token, AUTH,
          "type of authentication token: simple, or jwt,sign-method=...,pub-key=FILE,priv-key=FILE,ttl=5m for signed "
          "tokens"),
    MUST_AGREE("auth-token-ttl", FLAG_UINT, "300", auth_token_ttl_s, AUTH,
          "time in seconds after its last use at which a simple token expires"),
    SHOULD_AGREE("bcrypt-cost", FLAG_UINT, "10", bcrypt_cost, AUTH,
          "bcrypt cost for hashing passwords, from 4 to 31; each step doubles the work"),

    WORKS("metrics", FLAG_STRING, "basic", metrics, METRICS,
          "level of detail of the metrics: basic, or extensive to add latency histograms for each gRPC method"),
    MOOT("enable-pprof", FLAG_BOOL, "false", METRICS,
         "no effect: /debug/pprof is specific to Go; use perf to profile kedge"),
    WORKS("enable-distributed-tracing", FLAG_BOOL, "false", tracing.enabled, METRICS,
          "export request traces to an OpenTelemetry collector (OTLP over gRPC)"),
    WORKS("distributed-tracing-address", FLAG_STRING, "localhost:4317", tracing.address, METRICS,
          "address of the OpenTelemetry collector; the connection does not use TLS"),
    WORKS("distributed-tracing-service-name", FLAG_STRING, "etcd", tracing.service_name, METRICS,
          "service.name of the traces; use the same value on all members"),
    WORKS("distributed-tracing-instance-id", FLAG_STRING, "", tracing.instance_id, METRICS,
          "service.instance.id of the traces; use a unique value on each member; empty = omitted"),
    WORKS("distributed-tracing-sampling-rate", FLAG_INT, "0", tracing.sampling_rate, METRICS,
          "number of requests per million to trace, among those that carry no sampling decision from the client"),

    WORKS("logger", FLAG_STRING, "zap", logger, LOGGING, "logger to use; only zap (etcd's log format) is supported"),
    WORKS("log-outputs", FLAG_STRINGS, "default", log_outputs, LOGGING,
          "comma-separated log destinations: default (stderr), stderr, stdout or file paths"),
    WORKS("log-level", FLAG_STRING, "info", log_level_text, LOGGING,
          "log level: debug, info, warn, error, panic or fatal"),
    WORKS("log-format", FLAG_STRING, "json", log_format_text, LOGGING, "log format: json or console"),
    WORKS("enable-log-rotation", FLAG_BOOL, "false", enable_log_rotation, LOGGING,
          "rotate the log file when it reaches its maximum size; --log-outputs must contain exactly one file"),
    WORKS("log-rotation-config-json", FLAG_STRING,
          "{\"maxsize\": 100, \"maxage\": 0, \"maxbackups\": 0, \"localtime\": false, \"compress\": false}", log_rotation_json,
          LOGGING,
     "log rotation settings: rotate at maxsize MiB; delete rotated files after maxage days, or when there are more "
     "than maxbackups; 0 = keep them"),

    MUST_AGREE("unsafe-no-fsync", FLAG_BOOL, "false", unsafe_no_fsync, UNSAFE,
          "disable fsync; a crash or power failure can lose data"),
    WORKS("force-new-cluster", FLAG_BOOL, "false", force_new_cluster, UNSAFE,
          "create a new one-member cluster from this member's data; use only if the cluster has permanently lost "
          "quorum; takes effect once, and also works with a configuration file"),

    {"check-config", FLAG_BOOL, FLAG_OWN, "false", NULL, AT(check_config), OWN,
     "check the settings, files, certificates and backup destination, change nothing, and exit with 0 or 1; works only "
     "on the command line", FLAG_MAY_DIFFER},
    {"env-file", FLAG_STRING, FLAG_OWN, "", NULL, AT(env_file), OWN,
     "with --check-config: first set the variables in this systemd environment file; works only on the command line",
     FLAG_MAY_DIFFER},
    {"bootstrap-file", FLAG_STRING, FLAG_OWN, "", NULL, AT(bootstrap_file), OWN,
     "bootstrap a new cluster only if this file exists, and remove the file afterward; without the file, a member that "
     "has no data joins its peers or waits for them; empty = bootstrap whenever etcd would", FLAG_MAY_DIFFER},
    {"repeat-force-new-cluster", FLAG_BOOL, FLAG_OWN, "false", NULL, AT(repeat_force_new_cluster), OWN,
     "let --force-new-cluster take effect at every start that has it, as in etcd; only for failover agents that "
     "decide before each start whether to pass that flag", FLAG_MAY_DIFFER},
    {"cluster-name", FLAG_STRING, FLAG_OWN, "", NULL, AT(cluster_name), OWN,
     "name of the cluster on the status page; only for display; empty = show the cluster ID", FLAG_SHOULD_AGREE},
    {"backend-map-bytes", FLAG_UINT, FLAG_OWN, "0", NULL, AT(backend_map_bytes), OWN,
     "virtual address space to reserve for the database, which also caps its size; set it if virtual memory is "
     "limited; 0 = 1 TiB, or as much as is available", FLAG_MAY_DIFFER},
    {"backend-check-first-bytes", FLAG_UINT, FLAG_OWN, "268435456", NULL, AT(backend_check_first_bytes), OWN,
     "database size above which a member that has an index cache starts serving before all pages are verified; every "
     "page is still verified before it is read", FLAG_MAY_DIFFER},
    {"migrate-disable-auth", FLAG_BOOL, FLAG_OWN, "false", NULL, AT(migrate_disable_auth), OWN,
     "disable authentication while converting an etcd data directory that has it enabled; remove the flag afterward",
     FLAG_MAY_DIFFER},
    {"etcd-readable", FLAG_ENUM, FLAG_OWN, "auto", "auto|always|never", AT(etcd_readable_when), OWN,
     "keep the data directory in a state that etcd can start from at any time: always, never, or auto (only under "
     "RKE2, which requires it)", FLAG_MAY_DIFFER},
    {"backup-dir", FLAG_STRING, FLAG_OWN, "", NULL, AT(backup_dir), OWN,
     "destination for the backups that the server takes: an existing directory, or s3://BUCKET/PREFIX",
     FLAG_MUST_AGREE},
    {"backup-schedule", FLAG_STRING, FLAG_OWN, "", NULL, AT(backup_schedule), OWN,
     "when to take backups: an interval (6h), a five-field cron expression in UTC (15 3 * * *), @hourly, @daily or "
     "@weekly; empty = only on request", FLAG_MUST_AGREE},
    {"backup-keep", FLAG_STRING, FLAG_OWN, "last=7,hourly=24,daily=7,weekly=4", NULL, AT(backup_keep), OWN,
     "backup retention: a number of backups, all, or CLASS=COUNT,... where CLASS is last, hourly, daily, weekly, "
     "monthly or yearly; add wal=DURATION, such as wal=7d, to limit the WAL archive", FLAG_MUST_AGREE},
    {"backup-compress", FLAG_ENUM, FLAG_OWN, "none", "none|zstd", AT(backup_compress), OWN,
     "backup compression: none or zstd; decompress with zstd -d before using etcd's tools", FLAG_SHOULD_AGREE},
    {"backup-encrypt", FLAG_STRING, FLAG_OWN, "", NULL, AT(backup_encrypt), OWN,
     "comma-separated age public keys (age1..., from age-keygen) to encrypt backups to; any one of the private keys "
     "can decrypt them (age -d)", FLAG_MUST_AGREE},
    {"backup-credentials", FLAG_STRING, FLAG_OWN, "", NULL, AT(backup_credentials), OWN,
     "source of S3 credentials: env, file:PATH, web-identity, container or imds; empty = whichever of env, "
     "web-identity and container the environment provides", FLAG_MAY_DIFFER},
    {"backup-log", FLAG_DURATION, FLAG_OWN, "0s", NULL, AT(backup_log_ns), OWN,
     "interval at which to archive the WAL for point-in-time recovery, such as 30s; while the destination is "
     "reachable, this is the most that a restore can lose (RPO); 0 = disabled", FLAG_MUST_AGREE},
    {"backup-log-hold", FLAG_STRING, FLAG_OWN, "2GiB", NULL, AT(backup_log_hold), OWN,
     "maximum amount of WAL to retain while the backup destination is unreachable; a fifth of the disk is always "
     "left free", FLAG_MAY_DIFFER},
    {"audit-log", FLAG_STRING, FLAG_OWN, "", NULL, AT(audit_log), OWN,
     "where to write the audit log (one JSON line per request, never values): a file (reopened on SIGHUP), - for "
     "standard output, or unix:SOCKET", FLAG_MUST_AGREE},
    {"audit", FLAG_ENUM, FLAG_OWN, "writes", "deletes|writes|all", AT(audit), OWN,
     "requests to record in the audit log: deletes, writes or all; writes omits keys under /registry/leases/, which "
     "Kubernetes nodes renew constantly", FLAG_MUST_AGREE},
    {"audit-log-max", FLAG_STRING, FLAG_OWN, "0", NULL, AT(audit_log_max), OWN,
     "maximum combined size of the audit log file and the rotated FILE.1, such as 1GiB; 0 = unlimited",
     FLAG_MAY_DIFFER},
    {"audit-strict", FLAG_BOOL, FLAG_OWN, "false", NULL, AT(audit_strict), OWN,
     "respond to a write only after it is in the audit log, and reject writes while the audit log is not writable",
     FLAG_MUST_AGREE},
    {"watch-progress", FLAG_ENUM, FLAG_OWN, "prompt", "prompt|etcd", AT(watch_progress), OWN,
     "prompt: for 100ms after a progress request, notify the stream's progress_notify watches after each linearizable read of their key, which "
     "speeds up consistent reads in Kubernetes; etcd: send only the notifications that etcd sends", FLAG_SHOULD_AGREE},
    {"self-heal", FLAG_ENUM, FLAG_OWN, "repair", "off|repair|replace", AT(self_heal_text), OWN,
     "what the member does about corrupt data: off = exit; repair = rebuild it locally or from a peer; replace = also "
     "rejoin under a new ID if the data directory or the end of the WAL is lost", FLAG_SHOULD_AGREE},
    {"scrub-interval", FLAG_DURATION, FLAG_OWN, "168h0m0s", NULL, AT(scrub_interval_ns), OWN,
     "interval between scrubs, which read the database and the WAL from disk to find corruption; 0 = only on request",
     FLAG_MAY_DIFFER},
    {"leader-priority", FLAG_UINT, FLAG_OWN, "50", NULL, AT(leader_priority), OWN,
     "preference for this member as leader, from 0 to 100; a leader transfers leadership to a healthy member with a "
     "higher priority", FLAG_MAY_DIFFER},
    /* Hidden: only 0 is accepted, so that existing command lines keep working. */
    {"io-threads", FLAG_UINT, FLAG_OWN, "0", NULL, AT(io_threads), NULL, NULL, FLAG_MAY_DIFFER},
    {"version", FLAG_BOOL, FLAG_WORKS, "false", NULL, AT(print_version), NULL, NULL, FLAG_MAY_DIFFER},

    MUTE("cluster-active-size"), MUTE("cluster-remove-delay"), MUTE("cluster-sync-interval"), MUTE("config"),
    MUTE("force"), MUTE("max-result-buffer"), MUTE("max-retry-attempts"), MUTE("peer-heartbeat-interval"),
    MUTE("peer-election-timeout"), MUTE("retry-interval"), MUTE("snapshot"), MUTE("v"), MUTE("vv"),
    MUTE("test.coverprofile"), MUTE("test.outputdir"),
};
/* clang-format on */

const size_t flag_count = sizeof flag_table / sizeof flag_table[0];
