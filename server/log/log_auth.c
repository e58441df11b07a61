/* Log messages for changes to users, roles and permissions. */
#include "server/log/log_auth.h"

#include "base/check.h"
#include "base/log.h"
#include "base/pb/pb.h"
#include "base/pb/pb_bytes.h"

/* Returns the roles in a user's record, as a NULL-terminated array. */
static const char *const *roles_of(const struct shared *row, struct arena *arena)
{
    const Authpb__User *user =
        row == NULL ? NULL : (const Authpb__User *)pb_unpack(&authpb__user__descriptor, shared_bytes(row), arena, NULL);
    size_t count = user == NULL ? 0 : user->n_roles;
    const char **roles = arena_zalloc(arena, (count + 1) * sizeof *roles);
    for (size_t i = 0; i < count; i++) {
        roles[i] = user->roles[i];
    }
    return roles;
}

static void log_user(const struct auth_change *change, const Etcdserverpb__InternalRaftRequest *r, struct arena *arena)
{
    const char *const *before = roles_of(change->before, arena), *const *after = roles_of(change->after, arena);
    if (r->auth_user_add != NULL) {
        log_info("added a user", log_str("user-name", r->auth_user_add->name));
    } else if (r->auth_user_delete != NULL) {
        log_info("deleted a user", log_str("user-name", r->auth_user_delete->name), log_strs("user-roles", before));
    } else if (r->auth_user_change_password != NULL) {
        log_info("changed a password of a user", log_str("user-name", r->auth_user_change_password->name),
                 log_strs("user-roles", after));
    } else if (r->auth_user_grant_role != NULL) {
        log_info("granted a role to a user", log_str("user-name", r->auth_user_grant_role->user),
                 log_strs("user-roles", after), log_str("added-role-name", r->auth_user_grant_role->role));
    } else if (r->auth_user_revoke_role != NULL) {
        log_info("revoked a role from a user", log_str("user-name", r->auth_user_revoke_role->name),
                 log_strs("old-user-roles", before), log_strs("new-user-roles", after),
                 log_str("revoked-role-name", r->auth_user_revoke_role->role));
    }
}

static const char *permission_name(Authpb__Permission__Type type)
{
    return type == AUTHPB__PERMISSION__TYPE__READ        ? "READ"
           : type == AUTHPB__PERMISSION__TYPE__WRITE     ? "WRITE"
           : type == AUTHPB__PERMISSION__TYPE__READWRITE ? "READWRITE"
                                                         : "";
}

static void log_role(const Etcdserverpb__InternalRaftRequest *r)
{
    if (r->auth_role_add != NULL) {
        log_info("created a role", log_str("role-name", r->auth_role_add->name));
    } else if (r->auth_role_delete != NULL) {
        log_info("deleted a role", log_str("role-name", r->auth_role_delete->role));
    } else if (r->auth_role_grant_permission != NULL) {
        const Authpb__Permission *permission = r->auth_role_grant_permission->perm;
        log_info("granted/updated a permission to a user", /* etcd's message, although this is a role */
                 log_str("user-name", r->auth_role_grant_permission->name),
                 log_str("permission-name", permission_name(permission->permtype)),
                 log_bytes("key", pb_bytes(permission->key)), log_bytes("range-end", pb_bytes(permission->range_end)));
    } else if (r->auth_role_revoke_permission != NULL) {
        log_info("revoked a permission on range", log_str("role-name", r->auth_role_revoke_permission->role),
                 log_bytes("key", pb_bytes(r->auth_role_revoke_permission->key)),
                 log_bytes("range-end", pb_bytes(r->auth_role_revoke_permission->range_end)));
    }
}

static void log_ignored(const struct auth_change *change, const Etcdserverpb__InternalRaftRequest *r,
                        struct arena *arena)
{
    if (r->auth_enable != NULL) {
        log_info("authentication is already enabled; ignored auth enable request");
    } else if (r->auth_user_grant_role != NULL) {
        log_warn("ignored grant role request to a user", log_str("user-name", r->auth_user_grant_role->user),
                 log_strs("user-roles", roles_of(change->after, arena)),
                 log_str("duplicate-role-name", r->auth_user_grant_role->role));
    }
}

static void log_refused(const Etcdserverpb__InternalRaftRequest *r)
{
    if (r->auth_user_delete != NULL) {
        log_error("cannot delete 'root' user", log_str("user-name", r->auth_user_delete->name));
    } else if (r->auth_user_revoke_role != NULL) {
        log_error("'root' user cannot revoke 'root' role", log_str("user-name", r->auth_user_revoke_role->name),
                  log_str("role-name", r->auth_user_revoke_role->role));
    } else if (r->auth_role_delete != NULL) {
        log_error("cannot delete 'root' role", log_str("role-name", r->auth_role_delete->role));
    }
}

static void log_change(const struct auth *auth, const struct auth_change *change, struct arena *arena)
{
    const Etcdserverpb__InternalRaftRequest *r = (const Etcdserverpb__InternalRaftRequest *)pb_unpack(
        &etcdserverpb__internal_raft_request__descriptor, shared_bytes(change->request), arena, NULL);
    CHECK(r != NULL);
    switch (change->outcome) {
    case AUTH_CHANGED:
        if (r->auth_enable != NULL || r->auth_disable != NULL) {
            log_info(r->auth_enable != NULL ? "enabled authentication" : "disabled authentication",
                     log_uint("auth-revision", auth->revision));
        }
        log_user(change, r, arena);
        log_role(r);
        break;
    case AUTH_IGNORED:
        log_ignored(change, r, arena);
        break;
    case AUTH_REFUSED:
        log_refused(r);
        break;
    }
}

void log_auth_change(struct auth *auth)
{
    for (struct auth_change change; auth_take_change(auth, &change);) {
        struct arena arena = {0};
        log_change(auth, &change, &arena);
        arena_free(&arena);
        auth_change_free(&change);
    }
}
