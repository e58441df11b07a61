/* Identifies callers, and enforces the access table for gRPC methods. */
#include "grpc/service/access.h"

#include "base/check.h"
#include "base/net/http/http1.h"
#include "grpc/service/observe/audit_hold.h"
#include "grpc/service/services.h"
#include <stdlib.h>

/* --- identifying the caller --------------------------------------------------------------------------------------- */

/* The call's token; data NULL = none. gRPC clients send it as "token", and the gateway as "authorization". */
static struct bytes token_of(const struct call *call)
{
    struct bytes token = call_metadata(call, "token");
    return token.data != NULL ? token : call_metadata(call, "authorization");
}

const char *access_token_text(struct call *call)
{
    struct bytes token = token_of(call);
    return token.data == NULL ? NULL : arena_printf(&call->arena, "%.*s", (int)token.len, (const char *)token.data);
}

struct bytes access_certificate_name(const struct services *services, const struct call *call)
{
    bool counts = services->client_cert_auth_users && call_metadata(call, "grpcgateway-accept").data == NULL;
    return counts ? call->common_name : (struct bytes){0};
}

static struct auth *users(const struct services *services)
{
    return kv_auth(core_kv(services->core));
}

/* Copies the name into the call's arena. This runs per request, and arena_printf would add 10% to a token check. */
static const char *keep_name(struct call *call, struct bytes name)
{
    char *text = arena_alloc(&call->arena, name.len + 1);
    if (name.len > 0) {
        memcpy(text, name.data, name.len);
    }
    text[name.len] = '\0';
    return text;
}

/* Checks the token cache. A token only becomes invalid when time passes or the auth revision changes. */
static bool is_last_bearer(const struct services *services, const struct call *call, const struct auth *auth)
{
    const struct access_bearer *last = &services->bearer;
    return call->alike != 0 && call->alike == last->alike && last->users_revision == auth->revision &&
           last->at_ms == core_now_ms(services->core);
}

static int find_bearer(struct services *services, const struct call *call, struct bytes token)
{
    struct access_bearer *last = &services->bearer;
    struct auth_who who;
    int error = auth_token(users(services), token, core_now_ms(services->core), &who);
    if (error == 0) {
        last->alike = call->alike;
        last->at_ms = core_now_ms(services->core);
        last->users_revision = users(services)->revision;
        last->revision = who.revision;
        last->name.len = 0;
        buffer_append(&last->name, who.name, strlen(who.name));
    }
    return error;
}

static int name_caller(struct call *call, struct bytes name, uint64_t revision, struct auth_who *who)
{
    if (call->user == NULL || !bytes_equal(bytes_str(call->user), name)) {
        call->user = keep_name(call, name);
    }
    *who = (struct auth_who){call->user, revision};
    return 0;
}

int access_who(struct services *services, struct call *call, struct auth_who *who)
{
    struct auth *auth = users(services);
    *who = (struct auth_who){.name = ""};
    if (!auth->enabled) {
        return 0;
    }
    if (!is_last_bearer(services, call, auth)) {
        struct bytes token = token_of(call), name = access_certificate_name(services, call);
        if (token.data == NULL) {
            return name.data == NULL ? 0 : name_caller(call, name, auth->revision, who);
        }
        int error = find_bearer(services, call, token);
        if (error != 0) {
            return error;
        }
    }
    return name_caller(call, buffer_bytes(&services->bearer.name), services->bearer.revision, who);
}

bool access_by_certificate(void *owner)
{
    const struct services *services = owner;
    return services->client_cert_auth_users && users(services)->enabled;
}

int access_user(struct services *services, struct call *call, struct auth_who *who)
{
    int error = access_who(services, call, who);
    return error == 0 && who->revision == 0 && users(services)->enabled ? ERR_USER_EMPTY : error;
}

struct auth_who access_known(const struct services *services, const struct call *call)
{
    return call->user == NULL ? (struct auth_who){.name = ""}
                              : (struct auth_who){call->user, users(services)->revision};
}

/* --- who sees the names of keys and clients ----------------------------------------------------------------------- */

/* A member that is still starting may not have applied the entry that enabled authentication. */
bool access_sees_names(struct services *services, struct call *call)
{
    struct auth_who who;
    return !services->starting && access_who(services, call, &who) == 0 && auth_root(users(services), &who) == 0;
}

/* As in a gRPC call, a token takes precedence over the certificate, even if it is invalid. */
static bool page_caller_is_root(struct services *services, const struct access_page *page,
                                const struct http1_request *request)
{
    struct auth *auth = users(services);
    struct auth_who who = {.name = ""};
    struct arena arena = {0};
    struct bytes token = http1_header(request, "authorization"), name = request->common_name;
    int error = 0;
    if (page->names == NAMES_BY_TOKEN_OR_CERTIFICATE && token.data != NULL) {
        error = auth_token(auth, token, core_now_ms(services->core), &who);
    } else if (page->names != NAMES_IF_OPEN && services->client_cert_auth_users && name.len > 0) {
        who = (struct auth_who){arena_printf(&arena, "%.*s", (int)name.len, (const char *)name.data), auth->revision};
    }
    bool is_root = error == 0 && auth_root(auth, &who) == 0;
    arena_free(&arena);
    return is_root;
}

bool access_page_sees_names(struct services *services, const struct access_page *page,
                            const struct http1_request *request, bool has_api)
{
    if (page->names == NAMES_NONE || (services->starting && page->ports == PORT_CLIENT)) {
        return false;
    }
    if (users(services)->enabled) {
        return page_caller_is_root(services, page, request);
    }
    /* Where certificates are required, a TLS handshake with a client succeeds only with a valid one. */
    return !services->client_certs_required || has_api || (request->secure && page->names != NAMES_IF_OPEN);
}

/* --- guarding the methods ----------------------------------------------------------------------------------------- */

/* The wrapper that is registered in place of a method. It checks access, then calls the method (`inner`). */
struct door {
    struct call_route route;
    const struct call_route *inner;
    const struct access_rule *rule;
    struct services *services;
    void *service;
};

struct access_routes {
    struct access_routes *next;
    struct door items[];
};

/* A call that waits for a read barrier, so that its access check sees the cluster's current auth state. */
struct visitor {
    struct core_request barrier;
    struct door *door;
    struct call *call;
    const ProtobufCMessage *request; /* NULL for a client-streaming call */
};

static void enter(const struct door *door, struct call *call, const ProtobufCMessage *request)
{
    if (door->inner->kind == CALL_STREAM) {
        door->inner->open(door->service, call);
    } else {
        door->inner->unary(door->service, call, request);
    }
}

static enum access needs(const struct access_rule *rule, const ProtobufCMessage *request)
{
    if (rule->needs != ACCESS_ALARM) {
        return rule->needs;
    }
    const Etcdserverpb__AlarmRequest *alarm = (const Etcdserverpb__AlarmRequest *)request;
    return alarm->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET ? ACCESS_USER : ACCESS_ROOT;
}

static int authorize(const struct door *door, struct call *call, const ProtobufCMessage *request)
{
    struct auth_who who;
    int error = 0;
    switch (needs(door->rule, request)) {
    case ACCESS_FREE:
    case ACCESS_BY_PERMISSIONS:
        return 0;
    case ACCESS_USER:
        return access_user(door->services, call, &who);
    case ACCESS_ROOT:
    case ACCESS_LOCAL:
    case ACCESS_ALARM:
        error = access_who(door->services, call, &who);
        return error != 0 ? error : auth_root(users(door->services), &who);
    }
    return ERR_PERMISSION_DENIED;
}

static void authorize_and_enter(const struct door *door, struct call *call, const ProtobufCMessage *request)
{
    int error = authorize(door, call, request);
    if (error != 0) {
        call_fail(call, error);
    } else {
        enter(door, call, request);
    }
}

static void caught_up(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    const struct visitor *visitor = barrier->owner;
    struct call *call = visitor->call;
    bool stream = visitor->door->inner->kind == CALL_STREAM;
    call->handler = NULL;
    call->state = NULL;
    if (error != 0) {
        call_fail(call, error);
        return;
    }
    if (stream) {
        call_resume(call); /* only schedules the delivery; must come first, since the next line may end the call */
    }
    authorize_and_enter(visitor->door, call, visitor->request);
}

static void left(struct call *call, int reason)
{
    (void)reason;
    struct visitor *visitor = call->state;
    core_cancel(visitor->door->services->core, &visitor->barrier);
}

static void wait(struct door *door, struct call *call, const ProtobufCMessage *request)
{
    static const struct call_handler handler = {.on_cancel = left};
    struct visitor *visitor = arena_zalloc(&call->arena, sizeof *visitor);
    *visitor = (struct visitor){.door = door, .call = call, .request = request};
    visitor->barrier.done = caught_up;
    visitor->barrier.owner = visitor;
    call->state = visitor;
    call->handler = &handler;
    int error = core_barrier(door->services->core, &visitor->barrier);
    if (error != 0) {
        call_fail(call, error);
    } else if (door->inner->kind == CALL_STREAM) {
        call_hold(call);
    }
}

/* Returns true if this member may not have applied the token's entry. A simple token ends in the index before it. */
static bool token_is_ahead(const struct services *services, const struct call *call)
{
    struct bytes token = token_of(call);
    bool looks = token.len > 0 && !auth_has_token(users(services), token);
    const uint8_t *dot = looks ? memrchr(token.data, '.', token.len) : NULL;
    uint64_t index = 0;
    if (dot == NULL) {
        return false;
    }
    for (const uint8_t *digit = dot + 1; digit < token.data + token.len; digit++) {
        if (*digit < '0' || *digit > '9' || index > UINT64_MAX / 10 - 1) {
            return false;
        }
        index = index * 10 + (uint64_t)(*digit - '0');
    }
    return index >= kv_applied_index(core_kv(services->core));
}

/* Like token_is_ahead, but remembers the last client whose token was not ahead, because that result cannot change. */
static bool ahead(struct services *services, const struct call *call)
{
    bool is = (call->alike == 0 || call->alike != services->caught_up_client_id) && token_is_ahead(services, call);
    services->caught_up_client_id = is ? 0 : call->alike;
    return is;
}

static void arrive(struct door *door, struct call *call, const ProtobufCMessage *request)
{
    const struct access_rule *rule = door->rule;
    bool is_free = !users(door->services)->enabled || rule->needs == ACCESS_FREE ||
                   (rule->before != NULL && rule->before(request) != 0);
    if (!is_free && (needs(rule, request) == ACCESS_ROOT || ahead(door->services, call))) {
        wait(door, call, request);
    } else if (is_free || rule->needs == ACCESS_BY_PERMISSIONS) {
        enter(door, call, request);
    } else {
        authorize_and_enter(door, call, request);
    }
}

static void arrive_unary(void *door, struct call *call, const ProtobufCMessage *request)
{
    struct services *services = ((struct door *)door)->services;
    if (!services_divert(services, call) && audit_admit(services, call, request)) {
        arrive(door, call, request);
    }
}

static void arrive_stream(void *door, struct call *call)
{
    if (!services_divert(((struct door *)door)->services, call)) {
        arrive(door, call, NULL);
    }
}

void access_route(struct services *services, struct server *server, const struct call_route *routes, size_t count,
                  void *service)
{
    struct access_routes *guarded_routes = mem_zalloc(sizeof *guarded_routes + count * sizeof guarded_routes->items[0]);
    guarded_routes->next = services->guarded_routes;
    services->guarded_routes = guarded_routes;
    for (size_t i = 0; i < count; i++) {
        struct door *door = &guarded_routes->items[i];
        *door = (struct door){.route = routes[i],
                              .inner = &routes[i],
                              .rule = access_find(routes[i].path),
                              .services = services,
                              .service = service};
        CHECK(door->rule != NULL, "no access rule for %s", routes[i].path);
        door->route.unary = routes[i].unary == NULL ? NULL : arrive_unary;
        door->route.open = routes[i].open == NULL ? NULL : arrive_stream;
        server_route(server, &door->route, 1, door);
    }
}

void access_free(struct services *services)
{
    buffer_free(&services->bearer.name);
    while (services->guarded_routes != NULL) {
        struct access_routes *guarded_routes = services->guarded_routes;
        services->guarded_routes = guarded_routes->next;
        free(guarded_routes);
    }
}
