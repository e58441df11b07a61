/* The auth, user and role commands. Their output and errors match etcdctl's (see output.tsv). */
#include "cmd/common/ops.h"
#include "cmd/common/password.h"
#include "cmd/common/session.h"
#include "cmd/kedgectl/commands/verbs.h"
#include <strings.h>

#define TYPE(name) &etcdserverpb__auth_##name##_response__descriptor

static const char *ask(struct session *s, const char *path, bool repeatable, const ProtobufCMessage *request,
                       const ProtobufCMessageDescriptor *type, void *response)
{
    const struct session_call what = {path, repeatable, s->timeout_ms};
    return session_unary(s, &what, request, type, response);
}

/* The response to every change contains only a header, so one type serves for all. */
typedef Etcdserverpb__AuthEnableResponse change_response;

static int change(struct cli_call *call, const char *path, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *type, const char *done)
{
    struct session s;
    change_response *response;
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = ask(&s, path, false, request, type, &response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error)
                                         : printer_auth_change(&s.printer, done, &response->base, response->header));
}

static char *text(const struct cli_call *call, int place)
{
    return call->args[place];
}

/* --- auth --------------------------------------------------------------------------------------------------------- */

/* Enabling authentication requires that the user root has the role root. If not, this grants it and retries. */
static const char *enable(struct session *s)
{
    Etcdserverpb__AuthEnableRequest request = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    Etcdserverpb__AuthRoleAddRequest role = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    ProtobufCMessage *response;
    role.name = grant.user = grant.role = (char *)(uintptr_t) "root";
    const char *error = ask(s, AUTH_CALL("AuthEnable"), false, &request.base, TYPE(enable), &response);
    /* Several errors share this gRPC code, so only etcd's exact text identifies this one. */
    if (error == NULL || strcmp(error, error_text(ERR_ROOT_ROLE_NOT_EXIST)) != 0) {
        return error;
    }
    error = ask(s, AUTH_CALL("RoleAdd"), false, &role.base, TYPE(role_add), &response);
    if (error == NULL) {
        error = ask(s, AUTH_CALL("UserGrantRole"), false, &grant.base, TYPE(user_grant_role), &response);
    }
    return error != NULL ? error : ask(s, AUTH_CALL("AuthEnable"), false, &request.base, TYPE(enable), &response);
}

static const char *disable(struct session *s)
{
    Etcdserverpb__AuthDisableRequest request = ETCDSERVERPB__AUTH_DISABLE_REQUEST__INIT;
    ProtobufCMessage *response;
    return ask(s, AUTH_CALL("AuthDisable"), false, &request.base, TYPE(disable), &response);
}

static int turn(struct cli_call *call, const char *(*how)(struct session *s), const char *what, const char *done)
{
    struct session s;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "auth %s command does not accept any arguments", what);
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = how(&s);
    if (error == NULL) {
        buffer_printf(&s.printer.out, "Authentication %s\n", done);
    }
    return session_end(&s, error == NULL ? 0 : cli_fail(CLI_ERROR, "%s", error));
}

int verb_auth_enable(struct cli_call *call)
{
    return turn(call, enable, "enable", "Enabled");
}

int verb_auth_disable(struct cli_call *call)
{
    return turn(call, disable, "disable", "Disabled");
}

int verb_auth_status(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    Etcdserverpb__AuthStatusResponse *response;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "auth status command does not accept any arguments");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = ask(&s, AUTH_CALL("AuthStatus"), true, &request.base, TYPE(status), &response);
    return session_end(&s,
                       error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_auth_status(&s.printer, response));
}

/* --- user --------------------------------------------------------------------------------------------------------- */

/* Prompts twice, because the input is not echoed. Returns NULL after printing an error. */
static const char *new_password(struct cli_call *call, const char *user)
{
    struct arena *arena = &call->arena;
    if (!cli_bool(call, "interactive")) {
        return password_read(arena);
    }
    const char *password = password_ask(arena, arena_printf(arena, "Password of %s: ", user));
    if (*password == '\0') {
        cli_fail(CLI_BAD_ARGS, "empty password");
        return NULL;
    }
    const char *again = password_ask(arena, arena_printf(arena, "Type password of %s again for confirmation: ", user));
    if (strcmp(password, again) != 0) {
        cli_fail(CLI_BAD_ARGS, "given passwords are different");
        return NULL;
    }
    return password;
}

/* Parses "NAME" or "NAME:PASSWORD". Returns 0, or prints an error and returns an exit status. */
static int name_and_password(struct cli_call *call, char **name, const char **password)
{
    const char *given = cli_string(call, "new-user-password");
    char *colon = strchr(*name, ':');
    if (cli_bool(call, "no-password")) {
        *password = "";
    } else if (*given != '\0') {
        *password = given;
    } else if (colon == NULL) {
        *password = new_password(call, *name);
    } else if (colon == *name) {
        return cli_fail(CLI_BAD_ARGS, "empty user name is not allowed");
    } else {
        *password = colon + 1;
        *name = arena_printf(&call->arena, "%.*s", (int)(colon - *name), *name);
    }
    return *password == NULL ? CLI_BAD_ARGS : 0;
}

int verb_user_add(struct cli_call *call)
{
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    const char *password = NULL;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "user add command requires user name as its argument");
    }
    request.name = text(call, 0);
    int status = name_and_password(call, &request.name, &password);
    if (status != 0) {
        return status;
    }
    request.password = (char *)(uintptr_t)password;
    request.options = &options;
    options.no_password = cli_bool(call, "no-password");
    return change(call, AUTH_CALL("UserAdd"), &request.base, TYPE(user_add),
                  arena_printf(&call->arena, "User %s created", request.name));
}

int verb_user_delete(struct cli_call *call)
{
    Etcdserverpb__AuthUserDeleteRequest request = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "user delete command requires user name as its argument");
    }
    request.name = text(call, 0);
    return change(call, AUTH_CALL("UserDelete"), &request.base, TYPE(user_delete),
                  arena_printf(&call->arena, "User %s deleted", request.name));
}

static const char *get_role(struct session *s, char *name, Etcdserverpb__AuthRoleGetResponse **response)
{
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = name;
    return ask(s, AUTH_CALL("RoleGet"), true, &request.base, TYPE(role_get), response);
}

/* --detail: each role with its permissions, in any format. */
static int print_detail(struct session *s, const char *user, const Etcdserverpb__AuthUserGetResponse *response)
{
    int status = 0;
    buffer_printf(&s->printer.out, "User: %s\n", user);
    for (size_t i = 0; i < response->n_roles && status == 0; i++) {
        Etcdserverpb__AuthRoleGetResponse *role;
        buffer_printf(&s->printer.out, "\n");
        const char *error = get_role(s, response->roles[i], &role);
        status = error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_role(&s->printer, response->roles[i], role);
    }
    return status;
}

int verb_user_get(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    Etcdserverpb__AuthUserGetResponse *response;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "user get command requires user name as its argument");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    request.name = text(call, 0);
    const char *error = ask(&s, AUTH_CALL("UserGet"), true, &request.base, TYPE(user_get), &response);
    if (error != NULL) {
        return session_end(&s, cli_fail(CLI_ERROR, "%s", error));
    }
    return session_end(&s, cli_bool(call, "detail") ? print_detail(&s, request.name, response)
                                                    : printer_user(&s.printer, request.name, response));
}

int verb_user_list(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__AuthUserListRequest request = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    Etcdserverpb__AuthUserListResponse *response;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "user list command requires no arguments");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = ask(&s, AUTH_CALL("UserList"), true, &request.base, TYPE(user_list), &response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_users(&s.printer, response));
}

int verb_user_passwd(struct cli_call *call)
{
    Etcdserverpb__AuthUserChangePasswordRequest request = ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "user passwd command requires user name as its argument");
    }
    request.name = text(call, 0);
    request.password = (char *)(uintptr_t)new_password(call, request.name);
    return request.password == NULL ? CLI_BAD_ARGS
                                    : change(call, AUTH_CALL("UserChangePassword"), &request.base,
                                             TYPE(user_change_password), "Password updated");
}

int verb_user_grant_role(struct cli_call *call)
{
    Etcdserverpb__AuthUserGrantRoleRequest request = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    if (call->arg_count != 2) {
        return cli_fail(CLI_BAD_ARGS, "user grant command requires user name and role name as its argument");
    }
    request.user = text(call, 0);
    request.role = text(call, 1);
    return change(call, AUTH_CALL("UserGrantRole"), &request.base, TYPE(user_grant_role),
                  arena_printf(&call->arena, "Role %s is granted to user %s", request.role, request.user));
}

int verb_user_revoke_role(struct cli_call *call)
{
    Etcdserverpb__AuthUserRevokeRoleRequest request = ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;
    if (call->arg_count != 2) {
        return cli_fail(CLI_BAD_ARGS, "user revoke-role requires user name and role name as its argument");
    }
    request.name = text(call, 0);
    request.role = text(call, 1);
    return change(call, AUTH_CALL("UserRevokeRole"), &request.base, TYPE(user_revoke_role),
                  arena_printf(&call->arena, "Role %s is revoked from user %s", request.role, request.name));
}

/* --- role --------------------------------------------------------------------------------------------------------- */

int verb_role_add(struct cli_call *call)
{
    Etcdserverpb__AuthRoleAddRequest request = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "role add command requires role name as its argument");
    }
    request.name = text(call, 0);
    return change(call, AUTH_CALL("RoleAdd"), &request.base, TYPE(role_add),
                  arena_printf(&call->arena, "Role %s created", request.name));
}

int verb_role_delete(struct cli_call *call)
{
    Etcdserverpb__AuthRoleDeleteRequest request = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "role delete command requires role name as its argument");
    }
    request.role = text(call, 0);
    return change(call, AUTH_CALL("RoleDelete"), &request.base, TYPE(role_delete),
                  arena_printf(&call->arena, "Role %s deleted", request.role));
}

int verb_role_get(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__AuthRoleGetResponse *response;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "role get command requires role name as its argument");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = get_role(&s, text(call, 0), &response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error)
                                         : printer_role(&s.printer, text(call, 0), response));
}

int verb_role_list(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__AuthRoleListRequest request = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    Etcdserverpb__AuthRoleListResponse *response;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "role list command requires no arguments");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *error = ask(&s, AUTH_CALL("RoleList"), true, &request.base, TYPE(role_list), &response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_roles(&s.printer, response));
}

/* --- permissions -------------------------------------------------------------------------------------------------- */

/* Reads a permission's range: the key at `place`, and the end from the next argument or the flags. An empty key with
 * --prefix or --from-key means all keys. Returns 0, or prints an error and returns an exit status. */
static int permitted_range(struct cli_call *call, int place, ProtobufCBinaryData *key, ProtobufCBinaryData *end)
{
    bool prefix = cli_bool(call, "prefix"), from_key = cli_bool(call, "from-key");
    const ProtobufCBinaryData zero = pb_binary(bytes_of("", 1));
    *key = session_arg(call, place);
    bool whole = key->len == 0;
    if (prefix && from_key) {
        return cli_fail(CLI_BAD_ARGS, "--from-key and --prefix flags are mutually exclusive");
    }
    if (!whole && call->arg_count > place + 1) {
        *end = session_arg(call, place + 1);
        return !prefix && !from_key ? 0
                                    : cli_fail(CLI_BAD_ARGS, "unexpected endkey argument with %s flag",
                                               prefix ? "--prefix" : "--from-key");
    }
    if (prefix && !whole) {
        *end = ops_prefix_end(&call->arena, *key);
    } else if (prefix || from_key) {
        *end = zero;
    }
    *key = whole ? zero : *key;
    return 0;
}

static int permission_type(const char *name, Authpb__Permission__Type *out)
{
    static const char *const names[] = {"READ", "WRITE", "READWRITE"};
    for (unsigned i = 0; i < 3; i++) {
        if (strcasecmp(name, names[i]) == 0) {
            *out = (Authpb__Permission__Type)i;
            return 0;
        }
    }
    return cli_fail(CLI_BAD_ARGS, "invalid permission type: %s%s", name, cli_advice(" (read, write or readwrite)"));
}

int verb_role_grant_permission(struct cli_call *call)
{
    Etcdserverpb__AuthRoleGrantPermissionRequest request = ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    if (call->arg_count < 3) {
        return cli_fail(CLI_BAD_ARGS,
                        "role grant command requires role name, permission type, and key [endkey] as its argument");
    }
    int status = permission_type(text(call, 1), &permission.permtype);
    status = status != 0 ? status : permitted_range(call, 2, &permission.key, &permission.range_end);
    if (status != 0) {
        return status;
    }
    request.name = text(call, 0);
    request.perm = &permission;
    return change(call, AUTH_CALL("RoleGrantPermission"), &request.base, TYPE(role_grant_permission),
                  arena_printf(&call->arena, "Role %s updated", request.name));
}

static const char *revoked(struct cli_call *call, const Etcdserverpb__AuthRoleRevokePermissionRequest *r)
{
    const char *key = text(call, 1);
    if (r->range_end.len == 0) {
        return arena_printf(&call->arena, "Permission of key %s is revoked from role %s", key, r->role);
    }
    bool open = bytes_equal(bytes_of(r->range_end.data, r->range_end.len), bytes_of("", 1));
    const char *end = open
                          ? "<open ended>"
                          : arena_printf(&call->arena, "%.*s)", (int)r->range_end.len, (const char *)r->range_end.data);
    return arena_printf(&call->arena, "Permission of range [%s, %s is revoked from role %s", key, end, r->role);
}

int verb_role_revoke_permission(struct cli_call *call)
{
    Etcdserverpb__AuthRoleRevokePermissionRequest request = ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    if (call->arg_count < 2) {
        return cli_fail(CLI_BAD_ARGS,
                        "role revoke-permission command requires role name and key [endkey] as its argument");
    }
    int status = permitted_range(call, 1, &request.key, &request.range_end);
    if (status != 0) {
        return status;
    }
    request.role = text(call, 0);
    return change(call, AUTH_CALL("RoleRevokePermission"), &request.base, TYPE(role_revoke_permission),
                  revoked(call, &request));
}
