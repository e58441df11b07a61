/* The state of one client command: the settings from flags and environment variables, the gRPC client and the
 * printer. Errors use the same texts as etcd's Go client. */
#ifndef CMD_COMMON_SESSION_H
#define CMD_COMMON_SESSION_H

#include "base/cli/cli.h"
#include "base/net/tls/tls.h"
#include "base/pb/pb_bytes.h"
#include "cmd/common/login.h"
#include "cmd/common/output/printer.h"
#include "grpc/client/client.h"

/* Client TLS settings. */
struct session_tls {
    struct tls_options options;
    bool always; /* also use TLS for endpoints without a scheme */
};

struct session {
    struct cli_call *call;
    struct client *client;
    struct printer printer;
    const char *const *endpoints; /* NULL-terminated */
    uint64_t timeout_ms;          /* --command-timeout */
    bool no_time;                 /* the timeout is 0 or less, so calls that use it fail without being sent */
    size_t send_limit;            /* --max-request-bytes, 2 MiB if not given */
    struct session_tls tls;
    struct login login;
    uint64_t reported_ms; /* start of the last wait for a connection that was reported */
    bool quiet; /* the causes of waits and timeouts are not printed, because the command reports them itself */
};

/* Reads the settings and creates the client. Returns 0, or prints an error and returns an exit status. */
int session_open(struct session *s, struct cli_call *call);
/* Like session_open, but does not connect. The caller logs in with login_begin. */
int session_open_offline(struct session *s, struct cli_call *call);
/* Like session_open, for commands that query endpoints one by one. With no endpoints, the session has no client. */
int session_open_each(struct session *s, struct cli_call *call);
void session_close(struct session *s);
/* Flushes the printer to stdout, closes the session and returns `status`. */
int session_end(struct session *s, int status);

/* Reads --cert and the related flags, or their --dest- variants if the prefix is "dest-". Returns 0, or prints an
 * error and returns an exit status. */
int session_read_tls_flags(struct cli_call *call, const char *prefix, struct session_tls *out);

/* For a kedgeutl command that connects to a server: takes the connection flags that it has from kedgectl's variables,
 * such as ETCDCTL_CACERT. Call it before the flags are read. */
void session_take_variables(struct cli_call *call);
/* Splits a comma-separated list of endpoints, as --endpoints does. Returns NULL if the list is malformed. */
const char *const *session_split_endpoints(struct arena *arena, const char *list);

/* Rejects malformed endpoints. Returns 0, or prints an error and returns an exit status. */
int session_check_endpoints(const char *const *endpoints);
/* Options for a client like the session's own, for these endpoints. */
struct client_options session_options(const struct session *s, const char *const *endpoints);
/* The timeout of work that grows with the database: none, unless --command-timeout was given. Such a call still fails
 * if it gets no connection in time, or if the server stops answering keepalive pings. */
uint64_t session_long_timeout_ms(const struct session *s);

/* What a command with a single endpoint tried to connect to. It outlives the session, for advice after a failure. */
struct session_target {
    char endpoint[256];
    bool has_tls, has_ca, has_cert;
};
/* NULL unless the process's last session had one endpoint and could not connect to it. */
const struct session_target *session_unreachable(void);
/* Records a failure to connect without a gRPC client. */
void session_note_unreachable(void);

/* A unary RPC, with its retry policy and timeout. */
struct session_call {
    const char *path;
    bool repeatable;     /* idempotent, so it is retried while the server is unavailable */
    uint64_t timeout_ms; /* 0 = none */
};
/* Returns NULL and sets *response, in the call's arena; or returns an error message. */
const char *session_unary(struct session *s, const struct session_call *what, const ProtobufCMessage *request,
                          const ProtobufCMessageDescriptor *type, ProtobufCMessage **response);
/* Like session_unary, with a separate client and arena, for use on another thread. */
const char *session_unary_on(const struct session *s, struct client *client, struct arena *arena,
                             const struct session_call *what, const ProtobufCMessage *request,
                             const ProtobufCMessageDescriptor *type, ProtobufCMessage **response);
/* Like session_unary_on, and also sets *code to the gRPC status code, for callers that act on the kind of error. */
const char *session_unary_code(const struct session *s, struct client *client, struct arena *arena,
                               const struct session_call *what, const ProtobufCMessage *request,
                               const ProtobufCMessageDescriptor *type, ProtobufCMessage **response,
                               enum grpc_code *code);
/* True if a call failed because its request or response exceeded a gRPC message size limit. */
bool session_message_too_large(enum grpc_code code, const char *error);
/* Formats a failed call like session_error; `timed` means that the call had a timeout. After a timeout, the likely
 * cause is first printed to standard error. "context deadline exceeded" is returned unchanged: scripts match it. */
const char *session_failure(const struct session *s, struct client *client, struct arena *arena,
                            const struct client_status *status, bool timed);
/* Formats a status like etcd's client: etcd's own errors as they are, all others as session_status does. */
const char *session_error(struct arena *arena, enum grpc_code code, const char *text, bool timed);
/* Formats a status as gRPC does: "rpc error: code = ... desc = ...". etcd's client reports a failed stream this way. */
const char *session_status(struct arena *arena, enum grpc_code code, const char *text);
#define SESSION_TIMED_OUT "context deadline exceeded"

#define AUTH_CALL(name) "/etcdserverpb.Auth/" name
#define KV_RANGE "/etcdserverpb.KV/Range"
#define KV_RANGE_STREAM "/etcdserverpb.KV/RangeStream"
#define KV_PUT "/etcdserverpb.KV/Put"
#define KV_DELETE_RANGE "/etcdserverpb.KV/DeleteRange"
#define KV_TXN "/etcdserverpb.KV/Txn"
#define KV_COMPACT "/etcdserverpb.KV/Compact"
#define WATCH_WATCH "/etcdserverpb.Watch/Watch"
#define LEASE_GRANT "/etcdserverpb.Lease/LeaseGrant"
#define LEASE_REVOKE "/etcdserverpb.Lease/LeaseRevoke"
#define LEASE_KEEP_ALIVE "/etcdserverpb.Lease/LeaseKeepAlive"
#define LEASE_TIME_TO_LIVE "/etcdserverpb.Lease/LeaseTimeToLive"
#define LEASE_LEASES "/etcdserverpb.Lease/LeaseLeases"
#define CLUSTER_MEMBER_LIST "/etcdserverpb.Cluster/MemberList"
#define CLUSTER_MEMBER_ADD "/etcdserverpb.Cluster/MemberAdd"
#define CLUSTER_MEMBER_REMOVE "/etcdserverpb.Cluster/MemberRemove"
#define CLUSTER_MEMBER_UPDATE "/etcdserverpb.Cluster/MemberUpdate"
#define CLUSTER_MEMBER_PROMOTE "/etcdserverpb.Cluster/MemberPromote"
#define MAINTENANCE_MOVE_LEADER "/etcdserverpb.Maintenance/MoveLeader"
#define MAINTENANCE_ALARM "/etcdserverpb.Maintenance/Alarm"
#define MAINTENANCE_DEFRAGMENT "/etcdserverpb.Maintenance/Defragment"
#define MAINTENANCE_DOWNGRADE "/etcdserverpb.Maintenance/Downgrade"
#define MAINTENANCE_SNAPSHOT "/etcdserverpb.Maintenance/Snapshot"
#define MAINTENANCE_STATUS "/etcdserverpb.Maintenance/Status"
#define MAINTENANCE_HASH_KV "/etcdserverpb.Maintenance/HashKV"

static inline ProtobufCBinaryData session_bytes(const char *text)
{
    return pb_binary(bytes_str(text));
}

static inline ProtobufCBinaryData session_arg(const struct cli_call *call, int place)
{
    return pb_binary(cli_arg(call, place));
}

#endif
