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

/* A method without a row is refused. These have none on purpose:
 * - Snapshot contains every key.
 * - Usage, Activity and Vitals describe the keys and clients of the whole cluster.
 * - RoleGet, RoleGrantPermission and RoleRevokePermission name full keys. Adding the prefix would silently change what
 *   an existing script grants. */
static const struct {
    const char *path;
    enum namespace_rule rule;
} methods[] = {
    {KV "Range", NAMESPACE_TRANSLATE},
    {KV "RangeStream", NAMESPACE_TRANSLATE},
    {KV "Put", NAMESPACE_TRANSLATE},
    {KV "DeleteRange", NAMESPACE_TRANSLATE},
    {KV "Txn", NAMESPACE_TRANSLATE},
    {KV "Compact", NAMESPACE_NO_KEYS},
    {"/etcdserverpb.Watch/Watch", NAMESPACE_TRANSLATE},
    {LEASE "LeaseGrant", NAMESPACE_NO_KEYS},
    {LEASE "LeaseRevoke", NAMESPACE_NO_KEYS},
    {LEASE "LeaseKeepAlive", NAMESPACE_NO_KEYS},
    {LEASE "LeaseTimeToLive", NAMESPACE_TRANSLATE},
    {LEASE "LeaseLeases", NAMESPACE_NO_KEYS},
    {"/v3lockpb.Lock/Lock", NAMESPACE_TRANSLATE},
    {"/v3lockpb.Lock/Unlock", NAMESPACE_TRANSLATE},
    {ELECTION "Campaign", NAMESPACE_TRANSLATE},
    {ELECTION "Proclaim", NAMESPACE_TRANSLATE},
    {ELECTION "Leader", NAMESPACE_TRANSLATE},
    {ELECTION "Observe", NAMESPACE_TRANSLATE},
    {ELECTION "Resign", NAMESPACE_TRANSLATE},
    {"/kedgepb.Insight/History", NAMESPACE_TRANSLATE},
    {CLUSTER "MemberAdd", NAMESPACE_NO_KEYS},
    {CLUSTER "MemberRemove", NAMESPACE_NO_KEYS},
    {CLUSTER "MemberUpdate", NAMESPACE_NO_KEYS},
    {CLUSTER "MemberList", NAMESPACE_NO_KEYS},
    {CLUSTER "MemberPromote", NAMESPACE_NO_KEYS},
    {MAINTENANCE "Alarm", NAMESPACE_NO_KEYS},
    {MAINTENANCE "Status", NAMESPACE_NO_KEYS},
    {MAINTENANCE "Defragment", NAMESPACE_NO_KEYS},
    {MAINTENANCE "Hash", NAMESPACE_NO_KEYS},
    {MAINTENANCE "HashKV", NAMESPACE_NO_KEYS},
    {MAINTENANCE "MoveLeader", NAMESPACE_NO_KEYS},
    {MAINTENANCE "Downgrade", NAMESPACE_NO_KEYS},
    {AUTH "AuthEnable", NAMESPACE_NO_KEYS},
    {AUTH "AuthDisable", NAMESPACE_NO_KEYS},
    {AUTH "AuthStatus", NAMESPACE_NO_KEYS},
    {AUTH "Authenticate", NAMESPACE_NO_KEYS},
    {AUTH "UserAdd", NAMESPACE_NO_KEYS},
    {AUTH "UserGet", NAMESPACE_NO_KEYS},
    {AUTH "UserList", NAMESPACE_NO_KEYS},
    {AUTH "UserDelete", NAMESPACE_NO_KEYS},
    {AUTH "UserChangePassword", NAMESPACE_NO_KEYS},
    {AUTH "UserGrantRole", NAMESPACE_NO_KEYS},
    {AUTH "UserRevokeRole", NAMESPACE_NO_KEYS},
    {AUTH "RoleAdd", NAMESPACE_NO_KEYS},
    {AUTH "RoleList", NAMESPACE_NO_KEYS},
    {AUTH "RoleDelete", NAMESPACE_NO_KEYS},
    {HEALTH "Check", NAMESPACE_NO_KEYS},
    {HEALTH "List", NAMESPACE_NO_KEYS},
    {HEALTH "Watch", NAMESPACE_NO_KEYS},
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
