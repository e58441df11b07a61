/* The etcdserverpb.Auth service (mvcc.md "Auth"). Changes go through the Raft log and are validated when applied.
 * Reads come from the auth store. Authenticate is in service_authenticate.c. */
#include "grpc/service/services.h"

#include "grpc/service/password.h"
#include <openssl/evp.h>

/* --- reads -------------------------------------------------------------------------------------------------------- */

struct auth_call {
    struct core_request barrier;
    struct call *call;
    struct services *services;
    const ProtobufCMessage *request;
    int (*answer)(struct auth_call *auth, const struct auth_who *who, Etcdserverpb__ResponseHeader *header);
};

static struct auth *store(const struct auth_call *auth)
{
    return kv_auth(core_kv(auth->services->core));
}

static void allowed(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct auth_call *auth = barrier->owner;
    struct auth_who who;
    error = error != 0 ? error : access_who(auth->services, auth->call, &who);
    if (error == 0) {
        Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
        core_header(auth->services->core, &header, true);
        error = auth->answer(auth, &who, &header);
    }
    if (error != 0) {
        call_fail(auth->call, error);
    }
}

static void cancelled(struct call *call, int reason)
{
    (void)reason;
    struct auth_call *auth = call->state;
    core_cancel(auth->services->core, &auth->barrier);
}

/* Runs `answer` after a read barrier. etcd sends these reads through the Raft log; the result is the same. */
static void ask(struct services *services, struct call *call, const ProtobufCMessage *request,
                int (*answer)(struct auth_call *, const struct auth_who *, Etcdserverpb__ResponseHeader *))
{
    static const struct call_handler handler = {.on_cancel = cancelled};
    struct auth_call *auth = arena_zalloc(&call->arena, sizeof *auth);
    *auth = (struct auth_call){.call = call, .services = services, .request = request, .answer = answer};
    auth->barrier.done = allowed;
    auth->barrier.owner = auth;
    call->state = auth;
    call->handler = &handler;
    int error = core_barrier(services->core, &auth->barrier);
    if (error != 0) {
        call_fail(call, error);
    }
}

static int answer_status(struct auth_call *auth, const struct auth_who *who, Etcdserverpb__ResponseHeader *header)
{
    (void)who;
    Etcdserverpb__AuthStatusResponse response = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;
    response.header = header;
    response.enabled = store(auth)->enabled;
    response.authrevision = store(auth)->revision;
    call_reply(auth->call, &response.base);
    return 0;
}

static void status(void *service, struct call *call, const ProtobufCMessage *message)
{
    ask(service, call, message, answer_status);
}

static int answer_user_list(struct auth_call *auth, const struct auth_who *who, Etcdserverpb__ResponseHeader *header)
{
    Etcdserverpb__AuthUserListResponse response = ETCDSERVERPB__AUTH_USER_LIST_RESPONSE__INIT;
    int error = auth_root(store(auth), who);
    if (error == 0) {
        auth_names(store(auth), BACKEND_AUTH_USERS, &auth->call->arena, &response.users, &response.n_users);
        response.header = header;
        call_reply(auth->call, &response.base);
    }
    return error;
}

static void user_list(void *service, struct call *call, const ProtobufCMessage *message)
{
    ask(service, call, message, answer_user_list);
}

static int answer_user(struct auth_call *auth, const struct auth_who *who, Etcdserverpb__ResponseHeader *header)
{
    const Etcdserverpb__AuthUserGetRequest *request = (const Etcdserverpb__AuthUserGetRequest *)auth->request;
    Authpb__User *user;
    int error = auth_permit_user(store(auth), who, request->name);
    error = error != 0 ? error : auth_user(store(auth), request->name, &auth->call->arena, &user);
    if (error == 0) {
        Etcdserverpb__AuthUserGetResponse response = ETCDSERVERPB__AUTH_USER_GET_RESPONSE__INIT;
        response.header = header;
        response.roles = user->roles;
        response.n_roles = user->n_roles;
        call_reply(auth->call, &response.base);
    }
    return error;
}

static void user_get(void *service, struct call *call, const ProtobufCMessage *message)
{
    ask(service, call, message, answer_user);
}

static int answer_role_list(struct auth_call *auth, const struct auth_who *who, Etcdserverpb__ResponseHeader *header)
{
    Etcdserverpb__AuthRoleListResponse response = ETCDSERVERPB__AUTH_ROLE_LIST_RESPONSE__INIT;
    int error = auth_root(store(auth), who);
    if (error == 0) {
        auth_names(store(auth), BACKEND_AUTH_ROLES, &auth->call->arena, &response.roles, &response.n_roles);
        response.header = header;
        call_reply(auth->call, &response.base);
    }
    return error;
}

static void role_list(void *service, struct call *call, const ProtobufCMessage *message)
{
    ask(service, call, message, answer_role_list);
}

/* The role `root` is reported as having all permissions, whatever its stored record says. */
static int answer_role(struct auth_call *auth, const struct auth_who *who, Etcdserverpb__ResponseHeader *header)
{
    const Etcdserverpb__AuthRoleGetRequest *request = (const Etcdserverpb__AuthRoleGetRequest *)auth->request;
    Authpb__Permission all = AUTHPB__PERMISSION__INIT, *root[] = {&all};
    Authpb__Role *role;
    int error = auth_permit_role(store(auth), who, request->role);
    error = error != 0 ? error : auth_role(store(auth), request->role, &auth->call->arena, &role);
    if (error == 0) {
        bool is_root = strcmp(request->role, "root") == 0;
        all.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
        all.range_end = (ProtobufCBinaryData){.len = 1, .data = (uint8_t *)(uintptr_t) "\0"};
        Etcdserverpb__AuthRoleGetResponse response = ETCDSERVERPB__AUTH_ROLE_GET_RESPONSE__INIT;
        response.header = header;
        response.perm = is_root ? root : role->keypermission;
        response.n_perm = is_root ? 1 : role->n_keypermission;
        call_reply(auth->call, &response.base);
    }
    return error;
}

static void role_get(void *service, struct call *call, const ProtobufCMessage *message)
{
    ask(service, call, message, answer_role);
}

/* --- changes ------------------------------------------------------------------------------------------------------ */

static int propose_change(struct auth_call *auth, const struct auth_who *who, Etcdserverpb__ResponseHeader *header)
{
    (void)who, (void)header;
    service_propose(auth->services, auth->call, (Etcdserverpb__InternalRaftRequest *)(uintptr_t)auth->request, NULL);
    return 0;
}

/* Applying these entries checks only the user's name. So the token is checked after this member has caught up: a member
 * that lags would otherwise accept a token of root's previous password. */
static void propose_when_current(struct services *services, struct call *call,
                                 Etcdserverpb__InternalRaftRequest *internal)
{
    if (kv_auth(core_kv(services->core))->enabled) {
        ask(services, call, &internal->base, propose_change);
    } else {
        service_propose(services, call, internal, NULL);
    }
}

#define CHANGE(function, field)                                                                                        \
    static void function(void *service, struct call *call, const ProtobufCMessage *message)                            \
    {                                                                                                                  \
        Etcdserverpb__InternalRaftRequest *internal = arena_alloc(&call->arena, sizeof *internal);                     \
        etcdserverpb__internal_raft_request__init(internal);                                                           \
        internal->field = (void *)(uintptr_t)message;                                                                  \
        propose_when_current(service, call, internal);                                                                 \
    }

CHANGE(enable, auth_enable)
CHANGE(disable, auth_disable)
CHANGE(user_delete, auth_user_delete)
CHANGE(user_grant_role, auth_user_grant_role)
CHANGE(user_revoke_role, auth_user_revoke_role)
CHANGE(role_add, auth_role_add)
CHANGE(role_delete, auth_role_delete)
CHANGE(role_grant_permission, auth_role_grant_permission)
CHANGE(role_revoke_permission, auth_role_revoke_permission)

/* --- new passwords: hashed before the proposal, so that no WAL contains one --------------------------------------- */

struct hashing {
    struct password_job *job;
    struct call *call;
    struct services *services;
    const ProtobufCMessage *request;
    void (*propose)(struct hashing *hashing, char *hash);
};

static char *base64(const char *text, struct arena *arena)
{
    size_t len = strlen(text);
    char *out = arena_alloc(arena, (len + 2) / 3 * 4 + 1);
    EVP_EncodeBlock((unsigned char *)out, (const unsigned char *)text, (int)len);
    return out;
}

static void hashed(void *owner, int error, const char *hash)
{
    struct hashing *hashing = owner;
    struct call *call = hashing->call;
    call->handler = NULL;
    if (error != 0) {
        call_fail(call, error);
    } else {
        hashing->propose(hashing, base64(hash, &call->arena));
    }
}

static void hashing_cancelled(struct call *call, int reason)
{
    (void)reason;
    password_cancel(((struct hashing *)call->state)->job);
}

static void hash(struct services *services, struct call *call, const ProtobufCMessage *request, char *password,
                 void (*propose)(struct hashing *hashing, char *hash))
{
    static const struct call_handler handler = {.on_cancel = hashing_cancelled};
    struct hashing *hashing = arena_zalloc(&call->arena, sizeof *hashing);
    *hashing = (struct hashing){.call = call, .services = services, .request = request, .propose = propose};
    int error = password_hash(services->passwords, password, hashed, hashing, &hashing->job);
    service_wipe(password);
    if (error != 0) {
        call_fail(call, error);
        return;
    }
    call->state = hashing;
    call->handler = &handler;
}

static void propose_user(struct hashing *hashing, char *hash_text)
{
    Etcdserverpb__AuthUserAddRequest user = *(const Etcdserverpb__AuthUserAddRequest *)hashing->request;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    user.password = "";
    user.hashedpassword = hash_text;
    internal.auth_user_add = &user;
    service_propose(hashing->services, hashing->call, &internal, NULL);
}

static void user_add(void *service, struct call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserAddRequest *request = (const Etcdserverpb__AuthUserAddRequest *)message;
    if (request->options == NULL || !request->options->no_password) {
        hash(service, call, message, request->password, propose_user);
        return;
    }
    struct hashing hashing = {.call = call, .services = service, .request = message};
    propose_user(&hashing, request->hashedpassword);
}

static void propose_password(struct hashing *hashing, char *hash_text)
{
    Etcdserverpb__AuthUserChangePasswordRequest change =
        *(const Etcdserverpb__AuthUserChangePasswordRequest *)hashing->request;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    change.password = "";
    change.hashedpassword = hash_text;
    internal.auth_user_change_password = &change;
    service_propose(hashing->services, hashing->call, &internal, NULL);
}

/* An empty password is not hashed. As in etcd, the request's hashedPassword is used instead, even if it is empty. */
static void user_change_password(void *service, struct call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthUserChangePasswordRequest *request =
        (const Etcdserverpb__AuthUserChangePasswordRequest *)message;
    if (*request->password != '\0') {
        hash(service, call, message, request->password, propose_password);
        return;
    }
    struct hashing hashing = {.call = call, .services = service, .request = message};
    propose_password(&hashing, request->hashedpassword);
}

#define METHOD(name, type, handler)                                                                                    \
    {                                                                                                                  \
        "/etcdserverpb.Auth/" name, CALL_UNARY, CALL_CONTROL, &etcdserverpb__##type##_request__descriptor,             \
            &etcdserverpb__##type##_response__descriptor, handler, NULL                                                \
    }

static const struct call_route routes[] = {
    METHOD("AuthStatus", auth_status, status),
    METHOD("UserList", auth_user_list, user_list),
    METHOD("UserGet", auth_user_get, user_get),
    METHOD("RoleList", auth_role_list, role_list),
    METHOD("RoleGet", auth_role_get, role_get),
    METHOD("Authenticate", authenticate, service_authenticate),
    METHOD("AuthEnable", auth_enable, enable),
    METHOD("AuthDisable", auth_disable, disable),
    METHOD("UserAdd", auth_user_add, user_add),
    METHOD("UserDelete", auth_user_delete, user_delete),
    METHOD("UserChangePassword", auth_user_change_password, user_change_password),
    METHOD("UserGrantRole", auth_user_grant_role, user_grant_role),
    METHOD("UserRevokeRole", auth_user_revoke_role, user_revoke_role),
    METHOD("RoleAdd", auth_role_add, role_add),
    METHOD("RoleDelete", auth_role_delete, role_delete),
    METHOD("RoleGrantPermission", auth_role_grant_permission, role_grant_permission),
    METHOD("RoleRevokePermission", auth_role_revoke_permission, role_revoke_permission),
};

void service_auth(struct services *services, struct server *server)
{
    access_route(services, server, routes, sizeof routes / sizeof routes[0], services);
}
