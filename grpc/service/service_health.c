/* The grpc.health.v1.Health service. A member reports that it is not serving when it has had no leader for a long time,
 * when its disk is stalled or full, or when its files are missing, so that load balancers and clients go elsewhere. A
 * restart fixes none of these. Liveness probes should therefore check the service "liveness", which is healthy whenever
 * the member responds (as "" always is in etcd). */
#include "grpc/service/services.h"

#include "grpc/health.pb-c.h"

typedef Grpc__Health__V1__HealthCheckResponse__ServingStatus health_state;

static bool serves(const struct services *services)
{
#ifdef KEDGE_CHAOS
    const bool stalled = false; /* docs/internals/failpoints.md says why */
#else
    const bool stalled = core_disk_hangs(services->core);
#endif
    return !services->long_leaderless && core_refusal(services->core) == 0 && !core_files_missing(services->core) &&
           !stalled;
}

static health_state state_of(const struct services *services, const char *name)
{
    if (name[0] != '\0' && strcmp(name, "liveness") != 0) {
        return GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN;
    }
    return name[0] != '\0' || services->serving ? GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING
                                                : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING;
}

static void check(void *service, struct call *call, const ProtobufCMessage *message)
{
    const Grpc__Health__V1__HealthCheckRequest *request = (const Grpc__Health__V1__HealthCheckRequest *)message;
    Grpc__Health__V1__HealthCheckResponse response = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    response.status = state_of(service, request->service);
    if (response.status == GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN) {
        call_fail_text(call, GRPC_NOT_FOUND, "unknown service");
        return;
    }
    call_reply(call, &response.base);
}

/* --- Health.Watch ------------------------------------------------------------------------------------------------- */

struct health_watch {
    struct list node; /* of services.health */
    struct call *call;
    const char *name;
};

static void send_status(const struct services *services, const struct health_watch *watch)
{
    Grpc__Health__V1__HealthCheckResponse response = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    response.status = state_of(services, watch->name);
    call_send_message(watch->call, &response.base);
}

static void on_cancel(struct call *call, int reason)
{
    (void)reason;
    list_remove(&((struct health_watch *)call->state)->node);
}

static void watch(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = on_cancel};
    struct services *services = service;
    struct health_watch *watch = arena_zalloc(&call->arena, sizeof *watch);
    watch->call = call;
    watch->name = ((const Grpc__Health__V1__HealthCheckRequest *)message)->service;
    call->state = watch;
    call->handler = &handler;
    list_push_back(&services->health, &watch->node);
    send_status(services, watch);
}

/* Needs no backpressure: changes are seconds apart, and a client that does not read fails its keepalive ping. */
void service_health_run(struct services *services)
{
    bool now = serves(services);
    if (now == services->serving) {
        return;
    }
    services->serving = now;
    list_each(node, &services->health)
    {
        const struct health_watch *watch = container_of(node, struct health_watch, node);
        if (watch->name[0] == '\0') {
            send_status(services, watch);
        }
    }
}

/* --- Health.List -------------------------------------------------------------------------------------------------- */

/* Lists only the service "", which is the whole server. */
static void list(void *service, struct call *call, const ProtobufCMessage *message)
{
    (void)message;
    Grpc__Health__V1__HealthCheckResponse state = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    Grpc__Health__V1__HealthListResponse__StatusesEntry entry =
        GRPC__HEALTH__V1__HEALTH_LIST_RESPONSE__STATUSES_ENTRY__INIT;
    Grpc__Health__V1__HealthListResponse__StatusesEntry *entries[] = {&entry};
    Grpc__Health__V1__HealthListResponse response = GRPC__HEALTH__V1__HEALTH_LIST_RESPONSE__INIT;
    state.status = state_of(service, "");
    entry.value = &state;
    response.n_statuses = 1;
    response.statuses = entries;
    call_reply(call, &response.base);
}

static const struct call_route routes[] = {
    {"/grpc.health.v1.Health/Check", CALL_UNARY, CALL_CONTROL, &grpc__health__v1__health_check_request__descriptor,
     &grpc__health__v1__health_check_response__descriptor, check, NULL},
    {"/grpc.health.v1.Health/List", CALL_UNARY, CALL_CONTROL, &grpc__health__v1__health_list_request__descriptor,
     &grpc__health__v1__health_list_response__descriptor, list, NULL},
    {"/grpc.health.v1.Health/Watch", CALL_SERVER_STREAM, CALL_CONTROL,
     &grpc__health__v1__health_check_request__descriptor, &grpc__health__v1__health_check_response__descriptor, watch,
     NULL},
};

void service_health(struct services *services, struct server *server)
{
    access_route(services, server, routes, sizeof routes / sizeof routes[0], services);
}
