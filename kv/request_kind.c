/* Finds the request that an entry contains. */
#include "kv/request_kind.h"

bool request_keep_one(Etcdserverpb__InternalRaftRequest *r)
{
#define AT(field) offsetof(Etcdserverpb__InternalRaftRequest, field)
    /* clang-format off */
    static const size_t order[] = {
        AT(range), AT(auth_user_get), AT(auth_role_get), AT(auth_status), AT(cluster_version_set),
        AT(cluster_member_attr_set), AT(downgrade_info_set), AT(downgrade_version_test), AT(put), AT(delete_range),
        AT(txn), AT(compaction), AT(lease_grant), AT(lease_revoke), AT(lease_checkpoint), AT(alarm), AT(authenticate),
        AT(auth_enable), AT(auth_disable), AT(auth_user_add), AT(auth_user_delete), AT(auth_user_change_password),
        AT(auth_user_grant_role), AT(auth_user_revoke_role), AT(auth_role_add), AT(auth_role_grant_permission),
        AT(auth_role_revoke_permission), AT(auth_role_delete), AT(auth_user_list), AT(auth_role_list)};
    /* clang-format on */
#undef AT
    bool found = false;
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++) {
        void **field = (void **)((char *)r + order[i]);
        *field = found ? NULL : *field;
        found |= *field != NULL;
    }
    return found;
}

bool request_is_cluster(const Etcdserverpb__InternalRaftRequest *r)
{
    return r->cluster_version_set != NULL || r->cluster_member_attr_set != NULL || r->downgrade_info_set != NULL;
}

bool request_is_auth(const Etcdserverpb__InternalRaftRequest *r)
{
    return r->auth_enable || r->auth_disable || r->authenticate || r->auth_status || r->auth_user_add ||
           r->auth_user_delete || r->auth_user_get || r->auth_user_change_password || r->auth_user_grant_role ||
           r->auth_user_revoke_role || r->auth_user_list || r->auth_role_list || r->auth_role_add ||
           r->auth_role_delete || r->auth_role_get || r->auth_role_grant_permission || r->auth_role_revoke_permission;
}
