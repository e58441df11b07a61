/* The rows of the access table. SECURITY.md describes them for operators. */
#include "grpc/service/access_table.h"

#include "base/error.h"
#include "base/text/url.h"
#include "kv/rpc.pb-c.h"

/* --- gRPC methods ------------------------------------------------------------------------------------------------- */

/* etcd rejects invalid peer URLs before it authenticates the caller. */
static int member_urls(const ProtobufCMessage *message)
{
    const Etcdserverpb__MemberAddRequest *request = (const Etcdserverpb__MemberAddRequest *)message;
    struct arena arena = {0};
    struct url_list urls;
    bool good = url_list_of(&arena, request->peerurls, request->n_peerurls, &urls) == NULL;
    arena_free(&arena);
    return good ? 0 : ERR_MEMBER_BAD_URLS;
}

static const struct access_rule rules[] = {
    {"/etcdserverpb.KV/Range", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.KV/RangeStream", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.KV/Put", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.KV/DeleteRange", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.KV/Txn", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.KV/Compact", ACCESS_ROOT, NULL},
    {"/etcdserverpb.Watch/Watch", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Lease/LeaseGrant", ACCESS_USER, NULL},
    {"/etcdserverpb.Lease/LeaseRevoke", ACCESS_USER, NULL},
    {"/etcdserverpb.Lease/LeaseKeepAlive", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Lease/LeaseTimeToLive", ACCESS_USER, NULL},
    {"/etcdserverpb.Lease/LeaseLeases", ACCESS_USER, NULL},
    {"/etcdserverpb.Cluster/MemberList", ACCESS_USER, NULL},
    {"/etcdserverpb.Cluster/MemberAdd", ACCESS_ROOT, member_urls},
    {"/etcdserverpb.Cluster/MemberRemove", ACCESS_ROOT, NULL},
    {"/etcdserverpb.Cluster/MemberUpdate", ACCESS_ROOT, NULL},
    {"/etcdserverpb.Cluster/MemberPromote", ACCESS_ROOT, NULL},
    {"/etcdserverpb.Maintenance/Alarm", ACCESS_ALARM, NULL},
    {"/etcdserverpb.Maintenance/Status", ACCESS_USER, NULL},
    {"/etcdserverpb.Maintenance/Defragment", ACCESS_LOCAL, NULL},
    {"/etcdserverpb.Maintenance/Hash", ACCESS_LOCAL, NULL},
    {"/etcdserverpb.Maintenance/HashKV", ACCESS_LOCAL, NULL},
    {"/etcdserverpb.Maintenance/Snapshot", ACCESS_LOCAL, NULL},
    {"/etcdserverpb.Maintenance/MoveLeader", ACCESS_ROOT, NULL},
    {"/etcdserverpb.Maintenance/Downgrade", ACCESS_ROOT, NULL},
    {"/etcdserverpb.Auth/AuthStatus", ACCESS_BY_PERMISSIONS, NULL}, /* anonymous calls pass, but a bad token fails */
    {"/etcdserverpb.Auth/Authenticate", ACCESS_FREE, NULL},
    {"/etcdserverpb.Auth/AuthEnable", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/AuthDisable", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/UserAdd", ACCESS_ROOT, NULL}, /* checked early, to avoid hashing a password in vain */
    {"/etcdserverpb.Auth/UserGet", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/UserList", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/UserDelete", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/UserChangePassword", ACCESS_ROOT, NULL},
    {"/etcdserverpb.Auth/UserGrantRole", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/UserRevokeRole", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/RoleAdd", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/RoleGet", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/RoleList", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/RoleDelete", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/RoleGrantPermission", ACCESS_BY_PERMISSIONS, NULL},
    {"/etcdserverpb.Auth/RoleRevokePermission", ACCESS_BY_PERMISSIONS, NULL},
    /* Locks and elections call this member's KV, Lease and Watch services with the caller's permissions. */
    {"/v3lockpb.Lock/Lock", ACCESS_BY_PERMISSIONS, NULL},
    {"/v3lockpb.Lock/Unlock", ACCESS_BY_PERMISSIONS, NULL},
    {"/v3electionpb.Election/Campaign", ACCESS_BY_PERMISSIONS, NULL},
    {"/v3electionpb.Election/Proclaim", ACCESS_BY_PERMISSIONS, NULL},
    {"/v3electionpb.Election/Leader", ACCESS_BY_PERMISSIONS, NULL},
    {"/v3electionpb.Election/Observe", ACCESS_BY_PERMISSIONS, NULL},
    {"/v3electionpb.Election/Resign", ACCESS_BY_PERMISSIONS, NULL},
    {"/grpc.health.v1.Health/Check", ACCESS_FREE, NULL},
    {"/grpc.health.v1.Health/List", ACCESS_FREE, NULL},
    {"/grpc.health.v1.Health/Watch", ACCESS_FREE, NULL},
    {"/kedgepb.Backup/List", ACCESS_LOCAL, NULL},
    {"/kedgepb.Backup/Now", ACCESS_ROOT, NULL},
    {"/kedgepb.Backup/Verify", ACCESS_LOCAL, NULL},
    {"/kedgepb.Backup/Status", ACCESS_LOCAL, NULL},
    {"/kedgepb.Insight/Usage", ACCESS_LOCAL, NULL}, /* reveals key names */
    {"/kedgepb.Insight/History", ACCESS_LOCAL, NULL},
    {"/kedgepb.Insight/Activity", ACCESS_LOCAL, NULL},
    {"/kedgepb.Insight/Scrub", ACCESS_LOCAL, NULL},
    {"/kedgepb.Insight/Setup", ACCESS_LOCAL, NULL},
    {"/kedgepb.Insight/Vitals", ACCESS_USER, NULL}, /* as Maintenance/Status; only root sees the prefix */
    {"/kedgepb.Migration/Finish", ACCESS_ROOT, NULL},
};

const struct access_rule *access_find(const char *method)
{
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (strcmp(rules[i].method, method) == 0) {
            return &rules[i];
        }
    }
    return NULL;
}

/* --- HTTP routes -------------------------------------------------------------------------------------------------- */

static const struct access_page pages[] = {
    {"/health", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HEALTH},
    {"/livez", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HEALTH},
    {"/livez/serializable_read", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HEALTH},
    {"/readyz", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HEALTH},
    {"/readyz/data_corruption", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HEALTH},
    {"/readyz/serializable_read", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HEALTH},
    {"/readyz/linearizable_read", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HEALTH},
    {"/readyz/non_learner", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HEALTH},
    {"/version", PORT_CLIENT, "GET", CALLERS_ANY, NAMES_NONE, PAGE_VERSION},

    {"/metrics", PORT_CLIENT, NULL, CALLERS_ANY, NAMES_BY_TOKEN_OR_CERTIFICATE, PAGE_METRICS},
    {"/status", PORT_CLIENT, "GET", CALLERS_ANY, NAMES_BY_TOKEN_OR_CERTIFICATE, PAGE_STATUS},
    {"/status/runbook", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_STATUS},
    {"/status/troubleshooting", PORT_CLIENT | PORT_METRICS, "GET", CALLERS_ANY, NAMES_NONE, PAGE_STATUS},
    {"/debug/vars", PORT_CLIENT, "GET", CALLERS_ANY, NAMES_NONE, PAGE_DEBUG_VARS},
    {"/v3", PORT_CLIENT, NULL, CALLERS_ANY, NAMES_NONE, PAGE_GATEWAY}, /* a redirect */
    {"/v3/", PORT_CLIENT, NULL, CALLERS_BY_METHOD, NAMES_NONE, PAGE_GATEWAY},
    {"/v3beta/", PORT_CLIENT, NULL, CALLERS_BY_METHOD, NAMES_NONE, PAGE_GATEWAY},

    /* The metrics port usually has no TLS, so it ignores tokens, to discourage clients from sending them there. */
    {"/metrics", PORT_METRICS, NULL, CALLERS_ANY, NAMES_BY_CERTIFICATE, PAGE_METRICS},
    {"/status", PORT_METRICS, "GET", CALLERS_ANY, NAMES_BY_CERTIFICATE, PAGE_STATUS},

    {"/version", PORT_PEER, "GET", CALLERS_ANY, NAMES_NONE, PAGE_PEER_VERSION},
    {"/members", PORT_PEER, "GET", CALLERS_ANY, NAMES_NONE, PAGE_MEMBERS},
    {"/members/promote", PORT_PEER, NULL, CALLERS_ANY, NAMES_NONE, PAGE_ADD_SLASH},
    {"/members/promote/", PORT_PEER, "POST", CALLERS_ROOT, NAMES_NONE, PAGE_PROMOTE},
    {"/members/hashkv", PORT_PEER, "GET", CALLERS_ANY, NAMES_NONE, PAGE_HASH_KV},
    {"/leases", PORT_PEER, NULL, CALLERS_ANY, NAMES_NONE, PAGE_LEASES},
    {"/leases/batch", PORT_PEER, NULL, CALLERS_ANY, NAMES_NONE, PAGE_LEASES},
    /* etcd's members ask for a lease's keys here without any credentials or cluster id. */
    {"/leases/internal", PORT_PEER, NULL, CALLERS_ANY, NAMES_NONE, PAGE_LEASES},
    {"/downgrade/enabled", PORT_PEER, "GET", CALLERS_ANY, NAMES_NONE, PAGE_DOWNGRADE},
    {"/raft/probing", PORT_PEER, NULL, CALLERS_ANY, NAMES_NONE, PAGE_PROBING},
    {"/raft", PORT_PEER, "POST", CALLERS_CLUSTER, NAMES_NONE, PAGE_RAFT},
    {"/raft/snapshot", PORT_PEER, "POST", CALLERS_CLUSTER, NAMES_NONE, PAGE_RAFT},
    {"/raft/stream/", PORT_PEER, "GET", CALLERS_CLUSTER, NAMES_NONE, PAGE_RAFT},
    {"/kedge/vitals", PORT_PEER, "GET", CALLERS_MEMBERS, NAMES_IF_OPEN, PAGE_VITALS},
    {"/kedge/stopping", PORT_PEER, "POST", CALLERS_MEMBERS, NAMES_NONE, PAGE_RAFT},
    {"/kedge/repair/", PORT_PEER, NULL, CALLERS_CLUSTER, NAMES_NONE, PAGE_REPAIR},
    {"/kedge/forward/permit", PORT_PEER, "POST", CALLERS_MEMBERS, NAMES_NONE, PAGE_FORWARD},
    {"/kedge/forward/confirm", PORT_PEER, "POST", CALLERS_MEMBERS, NAMES_NONE, PAGE_FORWARD},
    {"/kedge/backup", PORT_PEER, "POST", CALLERS_MEMBERS, NAMES_NONE, PAGE_BACKUP},
    {"/kedge/backup/request", PORT_PEER, "POST", CALLERS_MEMBERS, NAMES_NONE, PAGE_BACKUP},
};

const struct access_page *access_find_page(enum access_port port, struct bytes path)
{
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++) {
        const struct bytes own = bytes_str(pages[i].path);
        if ((pages[i].ports & port) != 0 &&
            (own.data[own.len - 1] == '/' ? bytes_has_prefix(path, own) : bytes_equal(path, own))) {
            return &pages[i];
        }
    }
    return NULL;
}
