/* Applies entries that change users and roles, with the same validation as etcd 3.7.1 (server/auth/store.go). */
#include "base/text/base64.h"
#include "kv/auth/auth_impl.h"

#include "base/log.h"
#include "kv/auth/order.h"
#include <inttypes.h>
#include <stdlib.h>

static void save_revision(struct auth *auth)
{
    uint8_t number[8];
    put_be64(number, ++auth->revision);
    auth->store(auth->store_arg, BACKEND_AUTH, bytes_str("authRevision"), bytes_of(number, sizeof number));
}

static void put_user(struct auth *auth, const Authpb__User *user)
{
    auth_put(auth, BACKEND_AUTH_USERS, pb_bytes(user->name), &user->base);
}

static void put_role(struct auth *auth, const Authpb__Role *role)
{
    auth_put(auth, BACKEND_AUTH_ROLES, pb_bytes(role->name), &role->base);
}

static ProtobufCBinaryData text(const char *s)
{
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)s, .len = strlen(s)};
}

/* --- a user's roles: sorted strings ------------------------------------------------------------------------------- */

static void add_role(Authpb__User *user, const char *role, struct arena *arena)
{
    char **roles = arena_alloc(arena, (user->n_roles + 1) * sizeof *roles);
    size_t n = 0;
    while (n < user->n_roles && strcmp(user->roles[n], role) < 0) {
        roles[n] = user->roles[n];
        n++;
    }
    roles[n] = (char *)(uintptr_t)role;
    for (size_t i = n; i < user->n_roles; i++) {
        roles[i + 1] = user->roles[i];
    }
    user->roles = roles;
    user->n_roles++;
}

static bool remove_role(Authpb__User *user, const char *role)
{
    size_t kept = 0;
    for (size_t i = 0; i < user->n_roles; i++) {
        if (strcmp(user->roles[i], role) != 0) {
            user->roles[kept++] = user->roles[i];
        }
    }
    bool removed = kept < user->n_roles;
    user->n_roles = kept;
    return removed;
}

/* Invalidates all of the user's tokens. */
static void end_tokens(struct auth *auth, const char *name)
{
    struct auth_row *user = auth_find(auth, BACKEND_AUTH_USERS, bytes_str(name));
    user->tokens_after = auth->tokens == NULL ? 0 : tokens_serial(auth->tokens);
    user->password_revision = auth->revision + 1; /* the revision that this entry creates */
    user->estimated = false;
}

/* --- users -------------------------------------------------------------------------------------------------------- */

/* An entry of etcd 3.4 has the password itself, which each etcd member hashes with its own salt. Hashing would block the
 * core, so the entry succeeds as in etcd but leaves an empty hash, which matches no password. */
static int password_of(const char *user, const char *plain, const char *hashed, struct arena *arena,
                       ProtobufCBinaryData *out)
{
    if (*plain != '\0' && *hashed == '\0') {
        log_warn("an entry contains an unhashed password; the user cannot log in at this member", log_str("user", user),
                 log_str("advice", "set the user's password again"));
    }
    out->len = strlen(hashed);
    out->data = arena_alloc(arena, out->len + 1);
    memcpy(out->data, hashed, out->len);
    return base64_decode(out->data, &out->len, BASE64_STANDARD, true) ? 0 : ERR_NO_PASSWORD_USER;
}

static int user_add(struct auth *auth, const Etcdserverpb__AuthUserAddRequest *r, struct arena *arena)
{
    Authpb__User *old, user = AUTHPB__USER__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    if (*r->name == '\0') {
        return ERR_USER_EMPTY;
    }
    if (strlen(r->name) > BACKEND_NAME_MAX) {
        return ERR_REQUEST_TOO_LARGE; /* etcd exits */
    }
    if (auth_user(auth, r->name, arena, &old) != ERR_USER_NOT_FOUND) {
        return ERR_USER_ALREADY_EXIST;
    }
    user.name = text(r->name);
    user.options = r->options == NULL ? &options : r->options;
    int error =
        user.options->no_password ? 0 : password_of(r->name, r->password, r->hashedpassword, arena, &user.password);
    if (error == 0) {
        put_user(auth, &user);
        auth_find(auth, BACKEND_AUTH_USERS, bytes_str(r->name))->created_revision = auth->revision + 1;
        end_tokens(auth, r->name);
    }
    return error;
}

static int user_delete(struct auth *auth, const Etcdserverpb__AuthUserDeleteRequest *r, struct arena *arena)
{
    Authpb__User *user;
    if (auth->enabled && strcmp(r->name, "root") == 0) {
        return ERR_INVALID_AUTH_MGMT;
    }
    int error = auth_user(auth, r->name, arena, &user);
    if (error == 0) {
        auth_delete(auth, BACKEND_AUTH_USERS, bytes_str(r->name));
    }
    return error;
}

static int user_change_password(struct auth *auth, const Etcdserverpb__AuthUserChangePasswordRequest *r,
                                struct arena *arena)
{
    Authpb__User *user;
    int error = auth_user(auth, r->name, arena, &user);
    if (error != 0) {
        return error;
    }
    user->password = (ProtobufCBinaryData){0};
    if (user->options == NULL || !user->options->no_password) {
        error = password_of(r->name, r->password, r->hashedpassword, arena, &user->password);
    }
    if (error == 0) {
        put_user(auth, user);
        end_tokens(auth, r->name);
    }
    return error;
}

/* Granting a role that the user already has leaves *changed false, so the auth revision stays the same. */
static int user_grant(struct auth *auth, const Etcdserverpb__AuthUserGrantRoleRequest *r, struct arena *arena,
                      bool *changed)
{
    Authpb__User *user;
    Authpb__Role *role;
    int error = auth_user(auth, r->user, arena, &user);
    if (error == 0 && strcmp(r->role, "root") != 0) {
        error = auth_role(auth, r->role, arena, &role);
    }
    if (error != 0) {
        return error;
    }
    *changed = !auth_has_role(user, r->role);
    if (*changed) {
        add_role(user, r->role, arena);
        put_user(auth, user);
    }
    return 0;
}

static int user_revoke(struct auth *auth, const Etcdserverpb__AuthUserRevokeRoleRequest *r, struct arena *arena)
{
    Authpb__User *user;
    if (auth->enabled && strcmp(r->name, "root") == 0 && strcmp(r->role, "root") == 0) {
        return ERR_INVALID_AUTH_MGMT;
    }
    int error = auth_user(auth, r->name, arena, &user);
    if (error != 0) {
        return error;
    }
    if (!remove_role(user, r->role)) {
        return ERR_ROLE_NOT_GRANTED;
    }
    put_user(auth, user);
    return 0;
}

/* --- roles -------------------------------------------------------------------------------------------------------- */

static int role_add(struct auth *auth, const Etcdserverpb__AuthRoleAddRequest *r, struct arena *arena)
{
    Authpb__Role *old, role = AUTHPB__ROLE__INIT;
    if (*r->name == '\0') {
        return ERR_ROLE_EMPTY;
    }
    if (strlen(r->name) > BACKEND_NAME_MAX) {
        return ERR_REQUEST_TOO_LARGE; /* etcd exits */
    }
    if (auth_role(auth, r->name, arena, &old) != ERR_ROLE_NOT_FOUND) {
        return ERR_ROLE_ALREADY_EXIST;
    }
    role.name = text(r->name);
    put_role(auth, &role);
    return 0;
}

static int role_delete(struct auth *auth, const Etcdserverpb__AuthRoleDeleteRequest *r, struct arena *arena)
{
    Authpb__Role *role;
    char **users;
    size_t count;
    if (auth->enabled && strcmp(r->role, "root") == 0) {
        return ERR_INVALID_AUTH_MGMT;
    }
    int error = auth_role(auth, r->role, arena, &role);
    if (error != 0) {
        return error;
    }
    auth_delete(auth, BACKEND_AUTH_ROLES, bytes_str(r->role));
    auth_names(auth, BACKEND_AUTH_USERS, arena, &users, &count);
    for (size_t i = 0; i < count; i++) {
        Authpb__User *user;
        if (auth_user(auth, users[i], arena, &user) == 0 && remove_role(user, r->role)) {
            put_user(auth, user);
        }
    }
    return 0;
}

static bool valid_range(const Authpb__Permission *p)
{
    struct bytes key = pb_bytes(p->key), end = pb_bytes(p->range_end);
    bool to_infinity = end.len == 1 && end.data[0] == 0;
    return key.len > 0 && (end.len == 0 || to_infinity || bytes_compare(key, end) < 0);
}

/* The first permission at or after this key. As in etcd, a grant ignores any later ones with the same key. */
static Authpb__Permission *first_of(const Authpb__Role *role, struct bytes key)
{
    for (size_t i = 0; i < role->n_keypermission; i++) {
        if (bytes_compare(pb_bytes(role->keypermission[i]->key), key) >= 0) {
            return role->keypermission[i];
        }
    }
    return NULL;
}

static void add_permission(Authpb__Role *role, Authpb__Permission *permission, struct arena *arena)
{
    Authpb__Permission **list = arena_alloc(arena, (role->n_keypermission + 1) * sizeof *list);
    for (size_t i = 0; i < role->n_keypermission; i++) {
        list[i] = role->keypermission[i];
    }
    list[role->n_keypermission++] = permission;
    role->keypermission = list;
    auth_order(list, role->n_keypermission);
}

static int role_grant(struct auth *auth, const Etcdserverpb__AuthRoleGrantPermissionRequest *r, struct arena *arena)
{
    Authpb__Role *role;
    if (r->perm == NULL) {
        return ERR_PERMISSION_NOT_GIVEN;
    }
    if (!valid_range(r->perm)) {
        return ERR_INVALID_AUTH_MGMT;
    }
    int error = auth_role(auth, r->name, arena, &role);
    if (error != 0) {
        return error;
    }
    Authpb__Permission *first = first_of(role, pb_bytes(r->perm->key));
    if (first != NULL && bytes_equal(pb_bytes(first->key), pb_bytes(r->perm->key)) &&
        bytes_equal(pb_bytes(first->range_end), pb_bytes(r->perm->range_end))) {
        first->permtype = r->perm->permtype;
    } else {
        add_permission(role, r->perm, arena);
    }
    put_role(auth, role);
    return 0;
}

static int role_revoke(struct auth *auth, const Etcdserverpb__AuthRoleRevokePermissionRequest *r, struct arena *arena)
{
    Authpb__Role *role;
    int error = auth_role(auth, r->role, arena, &role);
    if (error != 0) {
        return error;
    }
    size_t kept = 0;
    for (size_t i = 0; i < role->n_keypermission; i++) {
        Authpb__Permission *p = role->keypermission[i];
        if (!bytes_equal(pb_bytes(p->key), pb_bytes(r->key)) ||
            !bytes_equal(pb_bytes(p->range_end), pb_bytes(r->range_end))) {
            role->keypermission[kept++] = p;
        }
    }
    if (kept == role->n_keypermission) {
        return ERR_PERMISSION_NOT_GRANTED;
    }
    role->n_keypermission = kept;
    put_role(auth, role);
    return 0;
}

/* --- enabling and disabling --------------------------------------------------------------------------------------- */

static int enable(struct auth *auth, struct arena *arena, bool *changed)
{
    static const uint8_t on = 1;
    Authpb__User *root;
    *changed = !auth->enabled;
    if (auth->enabled) {
        return 0;
    }
    if (auth_user(auth, "root", arena, &root) != 0) {
        return ERR_ROOT_USER_NOT_EXIST;
    }
    if (!auth_has_role(root, "root")) {
        return ERR_ROOT_ROLE_NOT_EXIST;
    }
    auth->enabled = true;
    auth->store(auth->store_arg, BACKEND_AUTH, bytes_str("authEnabled"), bytes_of(&on, 1));
    return 0;
}

static bool disable(struct auth *auth)
{
    static const uint8_t off = 0;
    if (!auth->enabled) {
        return false;
    }
    auth->enabled = false;
    auth->tokens_after = auth->tokens == NULL ? 0 : tokens_serial(auth->tokens);
    auth->store(auth->store_arg, BACKEND_AUTH, bytes_str("authEnabled"), bytes_of(&off, 1));
    return true;
}

/* --- tokens ------------------------------------------------------------------------------------------------------- */

/* The password was checked before the proposal. As in etcd, the token ends with the previous entry's index, because
 * every member builds it independently and all must agree. */
static int authenticate(struct auth *auth, struct auth_entry *entry)
{
    const Etcdserverpb__InternalAuthenticateRequest *r = entry->request->authenticate;
    Authpb__User *user;
    if (!auth->enabled) {
        return ERR_AUTH_NOT_ENABLED;
    }
    if (auth_user(auth, r->name, entry->arena, &user) != 0 || (user->options != NULL && user->options->no_password)) {
        return ERR_AUTH_FAILED;
    }
    entry->token = "";
    if (auth->tokens != NULL) {
        entry->token = arena_printf(entry->arena, "%s.%" PRIu64, r->simple_token, entry->index - 1);
        tokens_assign(auth->tokens, bytes_str(entry->token), r->name, entry->now_ms);
    }
    return 0;
}

/* --- dispatch ----------------------------------------------------------------------------------------------------- */

static int change(struct auth *auth, const Etcdserverpb__InternalRaftRequest *r, struct arena *arena, bool *changed)
{
    return r->auth_user_add != NULL                ? user_add(auth, r->auth_user_add, arena)
           : r->auth_user_delete != NULL           ? user_delete(auth, r->auth_user_delete, arena)
           : r->auth_user_change_password != NULL  ? user_change_password(auth, r->auth_user_change_password, arena)
           : r->auth_user_grant_role != NULL       ? user_grant(auth, r->auth_user_grant_role, arena, changed)
           : r->auth_user_revoke_role != NULL      ? user_revoke(auth, r->auth_user_revoke_role, arena)
           : r->auth_role_add != NULL              ? role_add(auth, r->auth_role_add, arena)
           : r->auth_role_delete != NULL           ? role_delete(auth, r->auth_role_delete, arena)
           : r->auth_role_grant_permission != NULL ? role_grant(auth, r->auth_role_grant_permission, arena)
                                                   : role_revoke(auth, r->auth_role_revoke_permission, arena);
}

/* A read in the log changes nothing, and no current release waits for one. */
static bool is_read(const Etcdserverpb__InternalRaftRequest *r)
{
    return r->auth_status != NULL || r->auth_user_get != NULL || r->auth_user_list != NULL ||
           r->auth_role_get != NULL || r->auth_role_list != NULL;
}

int auth_apply(struct auth *auth, struct auth_entry *entry)
{
    const Etcdserverpb__InternalRaftRequest *r = entry->request;
    if (r->authenticate != NULL || is_read(r)) {
        return r->authenticate != NULL ? authenticate(auth, entry) : 0;
    }
    const struct auth_who who = {.name = r->header == NULL ? "" : r->header->username};
    bool changed = true, moves = r->auth_enable == NULL; /* enabling auth keeps the revision (backend.md "auth") */
    int error = auth_root(auth, &who);
    if (error != 0) {
        return error;
    }
    struct auth_change report;
    auth_change_begin(auth, r, &report);
    if (r->auth_enable != NULL) {
        error = enable(auth, entry->arena, &changed);
    } else if (r->auth_disable != NULL) {
        changed = disable(auth);
    } else {
        error = change(auth, r, entry->arena, &changed);
    }
    if (error == 0 && changed && moves) {
        save_revision(auth);
    }
    if (error == 0 || error == ERR_INVALID_AUTH_MGMT) {
        report.outcome = error != 0 ? AUTH_REFUSED : changed ? AUTH_CHANGED : AUTH_IGNORED;
        auth_change_keep(auth, r, &report);
    }
    auth_change_free(&report);
    return error;
}
