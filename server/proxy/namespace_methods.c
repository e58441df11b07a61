/* The table of methods that a proxy with --namespace serves. */
#include "server/proxy/namespace.h"
#include <string.h>

#define KV "/etcdserverpb.KV/"
#define LEASE "/etcdserverpb.Lease/"
#define CLUSTER "/etcdserverpb.Cluster/"
#define MAINTENANCE "/etcdserverpb.Maintenance/"
#define AUTH "/etcdserverpb.Auth/"
#define ELECTION "/v3electionpb.Election/"
#define HEALTH "/grpc.health.v1.Health/"

/* A method without a row is refused. Usage, Activity, Vitals and Scrub are omitted on purpose: they concern the keys,
 * clients and files of the whole cluster. Snapshots and role permissions are not confined to the namespace, because
 * etcd's proxy forwards them unchanged and scripts rely on that. */
static const struct {
    const char *path;
    enum namespace_rule rule;
} methods[] = {
    {KV "Range", NAMESPACE_TRANSLATE},
    {KV "RangeStream", NAMESPACE_TRANSLATE},
    {KV "Put", NAMESPACE_TRANSLATE},
    {KV "DeleteRange", NAMESPACE_TRANSLATE},
    {KV "Txn", NAMESPACE_TRANSLATE},
    {KV "Compact", NAMESPACE_UNCHANGED},
    {"/etcdserverpb.Watch/Watch", NAMESPACE_TRANSLATE},
    {LEASE "LeaseGrant", NAMESPACE_UNCHANGED},
    {LEASE "LeaseRevoke", NAMESPACE_UNCHANGED},
    {LEASE "LeaseKeepAlive", NAMESPACE_UNCHANGED},
    {LEASE "LeaseTimeToLive", NAMESPACE_TRANSLATE},
    {LEASE "LeaseLeases", NAMESPACE_UNCHANGED},
    {"/v3lockpb.Lock/Lock", NAMESPACE_TRANSLATE},
    {"/v3lockpb.Lock/Unlock", NAMESPACE_TRANSLATE},
    {ELECTION "Campaign", NAMESPACE_TRANSLATE},
    {ELECTION "Proclaim", NAMESPACE_TRANSLATE},
    {ELECTION "Leader", NAMESPACE_TRANSLATE},
    {ELECTION "Observe", NAMESPACE_TRANSLATE},
    {ELECTION "Resign", NAMESPACE_TRANSLATE},
    {"/kedgepb.Insight/History", NAMESPACE_TRANSLATE},
    {CLUSTER "MemberAdd", NAMESPACE_UNCHANGED},
    {CLUSTER "MemberRemove", NAMESPACE_UNCHANGED},
    {CLUSTER "MemberUpdate", NAMESPACE_UNCHANGED},
    {CLUSTER "MemberList", NAMESPACE_UNCHANGED},
    {CLUSTER "MemberPromote", NAMESPACE_UNCHANGED},
    {MAINTENANCE "Alarm", NAMESPACE_UNCHANGED},
    {MAINTENANCE "Status", NAMESPACE_UNCHANGED},
    {MAINTENANCE "Defragment", NAMESPACE_UNCHANGED},
    {MAINTENANCE "Hash", NAMESPACE_UNCHANGED},
    {MAINTENANCE "HashKV", NAMESPACE_UNCHANGED},
    {MAINTENANCE "Snapshot", NAMESPACE_UNCHANGED},
    {MAINTENANCE "MoveLeader", NAMESPACE_UNCHANGED},
    {MAINTENANCE "Downgrade", NAMESPACE_UNCHANGED},
    {"/kedgepb.Migration/Finish", NAMESPACE_UNCHANGED},
    {AUTH "AuthEnable", NAMESPACE_UNCHANGED},
    {AUTH "AuthDisable", NAMESPACE_UNCHANGED},
    {AUTH "AuthStatus", NAMESPACE_UNCHANGED},
    {AUTH "Authenticate", NAMESPACE_UNCHANGED},
    {AUTH "UserAdd", NAMESPACE_UNCHANGED},
    {AUTH "UserGet", NAMESPACE_UNCHANGED},
    {AUTH "UserList", NAMESPACE_UNCHANGED},
    {AUTH "UserDelete", NAMESPACE_UNCHANGED},
    {AUTH "UserChangePassword", NAMESPACE_UNCHANGED},
    {AUTH "UserGrantRole", NAMESPACE_UNCHANGED},
    {AUTH "UserRevokeRole", NAMESPACE_UNCHANGED},
    {AUTH "RoleAdd", NAMESPACE_UNCHANGED},
    {AUTH "RoleGet", NAMESPACE_UNCHANGED},
    {AUTH "RoleGrantPermission", NAMESPACE_UNCHANGED},
    {AUTH "RoleRevokePermission", NAMESPACE_UNCHANGED},
    {AUTH "RoleList", NAMESPACE_UNCHANGED},
    {AUTH "RoleDelete", NAMESPACE_UNCHANGED},
    {HEALTH "Check", NAMESPACE_UNCHANGED},
    {HEALTH "List", NAMESPACE_UNCHANGED},
    {HEALTH "Watch", NAMESPACE_UNCHANGED},
};

enum namespace_rule namespace_rule_of(const char *path)
{
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
        if (strcmp(methods[i].path, path) == 0) {
            return methods[i].rule;
        }
    }
    return NAMESPACE_REFUSE;
}
