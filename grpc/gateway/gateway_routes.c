/* The gateway's tables of paths and HTTP status codes. */
#include "grpc/gateway/gateway_routes.h"

#include "grpc/v3election.pb-c.h"
#include "grpc/v3lock.pb-c.h"
#include "kv/rpc.pb-c.h"

/* services.tsv, columns http_path, service, method. */
/* clang-format off */
static const struct gateway_route gateway_routes[] = {
    {"/v3/kv/range", "/etcdserverpb.KV/Range", &etcdserverpb__range_request__descriptor},
    {"/v3/kv/put", "/etcdserverpb.KV/Put", &etcdserverpb__put_request__descriptor},
    {"/v3/kv/deleterange", "/etcdserverpb.KV/DeleteRange", &etcdserverpb__delete_range_request__descriptor},
    {"/v3/kv/txn", "/etcdserverpb.KV/Txn", &etcdserverpb__txn_request__descriptor},
    {"/v3/kv/compaction", "/etcdserverpb.KV/Compact", &etcdserverpb__compaction_request__descriptor},
    {"/v3/watch", "/etcdserverpb.Watch/Watch", &etcdserverpb__watch_request__descriptor},
    {"/v3/lease/grant", "/etcdserverpb.Lease/LeaseGrant", &etcdserverpb__lease_grant_request__descriptor},
    {"/v3/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke", &etcdserverpb__lease_revoke_request__descriptor},
    {"/v3/kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke", &etcdserverpb__lease_revoke_request__descriptor},
    {"/v3/lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive", &etcdserverpb__lease_keep_alive_request__descriptor},
    {"/v3/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive", &etcdserverpb__lease_time_to_live_request__descriptor},
    {"/v3/kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive", &etcdserverpb__lease_time_to_live_request__descriptor},
    {"/v3/lease/leases", "/etcdserverpb.Lease/LeaseLeases", &etcdserverpb__lease_leases_request__descriptor},
    {"/v3/kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases", &etcdserverpb__lease_leases_request__descriptor},
    {"/v3/cluster/member/add", "/etcdserverpb.Cluster/MemberAdd", &etcdserverpb__member_add_request__descriptor},
    {"/v3/cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove", &etcdserverpb__member_remove_request__descriptor},
    {"/v3/cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate", &etcdserverpb__member_update_request__descriptor},
    {"/v3/cluster/member/list", "/etcdserverpb.Cluster/MemberList", &etcdserverpb__member_list_request__descriptor},
    {"/v3/cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote", &etcdserverpb__member_promote_request__descriptor},
    {"/v3/maintenance/alarm", "/etcdserverpb.Maintenance/Alarm", &etcdserverpb__alarm_request__descriptor},
    {"/v3/maintenance/status", "/etcdserverpb.Maintenance/Status", &etcdserverpb__status_request__descriptor},
    {"/v3/maintenance/defragment", "/etcdserverpb.Maintenance/Defragment", &etcdserverpb__defragment_request__descriptor},
    {"/v3/maintenance/hash", "/etcdserverpb.Maintenance/Hash", &etcdserverpb__hash_request__descriptor},
    {"/v3/maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV", &etcdserverpb__hash_kvrequest__descriptor},
    {"/v3/maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot", &etcdserverpb__snapshot_request__descriptor},
    {"/v3/maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader", &etcdserverpb__move_leader_request__descriptor},
    {"/v3/maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade", &etcdserverpb__downgrade_request__descriptor},
    {"/v3/auth/enable", "/etcdserverpb.Auth/AuthEnable", &etcdserverpb__auth_enable_request__descriptor},
    {"/v3/auth/disable", "/etcdserverpb.Auth/AuthDisable", &etcdserverpb__auth_disable_request__descriptor},
    {"/v3/auth/status", "/etcdserverpb.Auth/AuthStatus", &etcdserverpb__auth_status_request__descriptor},
    {"/v3/auth/authenticate", "/etcdserverpb.Auth/Authenticate", &etcdserverpb__authenticate_request__descriptor},
    {"/v3/auth/user/add", "/etcdserverpb.Auth/UserAdd", &etcdserverpb__auth_user_add_request__descriptor},
    {"/v3/auth/user/get", "/etcdserverpb.Auth/UserGet", &etcdserverpb__auth_user_get_request__descriptor},
    {"/v3/auth/user/list", "/etcdserverpb.Auth/UserList", &etcdserverpb__auth_user_list_request__descriptor},
    {"/v3/auth/user/delete", "/etcdserverpb.Auth/UserDelete", &etcdserverpb__auth_user_delete_request__descriptor},
    {"/v3/auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword", &etcdserverpb__auth_user_change_password_request__descriptor},
    {"/v3/auth/user/grant", "/etcdserverpb.Auth/UserGrantRole", &etcdserverpb__auth_user_grant_role_request__descriptor},
    {"/v3/auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole", &etcdserverpb__auth_user_revoke_role_request__descriptor},
    {"/v3/auth/role/add", "/etcdserverpb.Auth/RoleAdd", &etcdserverpb__auth_role_add_request__descriptor},
    {"/v3/auth/role/get", "/etcdserverpb.Auth/RoleGet", &etcdserverpb__auth_role_get_request__descriptor},
    {"/v3/auth/role/list", "/etcdserverpb.Auth/RoleList", &etcdserverpb__auth_role_list_request__descriptor},
    {"/v3/auth/role/delete", "/etcdserverpb.Auth/RoleDelete", &etcdserverpb__auth_role_delete_request__descriptor},
    {"/v3/auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission", &etcdserverpb__auth_role_grant_permission_request__descriptor},
    {"/v3/auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission", &etcdserverpb__auth_role_revoke_permission_request__descriptor},
    {"/v3/election/campaign", "/v3electionpb.Election/Campaign", &v3electionpb__campaign_request__descriptor},
    {"/v3/election/proclaim", "/v3electionpb.Election/Proclaim", &v3electionpb__proclaim_request__descriptor},
    {"/v3/election/leader", "/v3electionpb.Election/Leader", &v3electionpb__leader_request__descriptor},
    {"/v3/election/observe", "/v3electionpb.Election/Observe", &v3electionpb__leader_request__descriptor},
    {"/v3/election/resign", "/v3electionpb.Election/Resign", &v3electionpb__resign_request__descriptor},
    {"/v3/lock/lock", "/v3lockpb.Lock/Lock", &v3lockpb__lock_request__descriptor},
    {"/v3/lock/unlock", "/v3lockpb.Lock/Unlock", &v3lockpb__unlock_request__descriptor},
};
/* clang-format on */

const struct gateway_route *gateway_find(struct bytes path)
{
    for (size_t i = 0; i < sizeof gateway_routes / sizeof gateway_routes[0]; i++) {
        if (bytes_equal(bytes_str(gateway_routes[i].path), path)) {
            return &gateway_routes[i];
        }
    }
    return NULL;
}

int gateway_status(enum grpc_code code)
{
    switch (code) {
    case GRPC_OK:
        return 200;
    case GRPC_INVALID_ARGUMENT:
    case GRPC_FAILED_PRECONDITION:
    case GRPC_OUT_OF_RANGE:
        return 400;
    case GRPC_UNAUTHENTICATED:
        return 401;
    case GRPC_PERMISSION_DENIED:
        return 403;
    case GRPC_NOT_FOUND:
        return 404;
    case GRPC_ALREADY_EXISTS:
    case GRPC_ABORTED:
        return 409;
    case GRPC_RESOURCE_EXHAUSTED:
        return 429;
    case GRPC_CANCELLED:
        return 499;
    case GRPC_UNIMPLEMENTED:
        return 501;
    case GRPC_UNAVAILABLE:
        return 503;
    case GRPC_DEADLINE_EXCEEDED:
        return 504;
    case GRPC_UNKNOWN:
    case GRPC_INTERNAL:
    case GRPC_DATA_LOSS:
        return 500;
    }
    return 500;
}
