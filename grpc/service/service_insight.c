/* The kedgepb.Insight service: storage usage by prefix, client activity, member health and scrubs. */
#include "core/health/vitals.h"
#include "grpc/service/observe/activity.h"
#include "grpc/service/observe/usage.h"

#define DEFAULT_LIMIT 50

struct usage_call {
    struct usage usage;
    struct call *call;
    const Kedgepb__UsageRequest *request;
};

static void cancelled(struct call *call, int reason)
{
    (void)reason;
    usage_cancel(&((struct usage_call *)call->state)->usage);
}

static Kedgepb__UsageCounters *describe_counters(const struct services *services, struct arena *arena)
{
    Kedgepb__UsageCounters *counters = vitals_new(arena, UsageCounters, usage_counters);
    counters->started_ms = services->vitals == NULL ? 0 : vitals_started_ms(services->vitals);
    counters->now_ms = loop_now_ms(services->loop);
    counters->snapshots = core_stats(services->core).snapshots_installed_total;
    counters->behind = !core_ready(services->core) || core_raft_status(services->core).leader == 0;
    return counters;
}

static void answer(struct usage *usage, bool too_many)
{
    const struct usage_call *u = container_of(usage, struct usage_call, usage);
    Kedgepb__UsageResponse response = KEDGEPB__USAGE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    size_t limit = u->request->limit == 0 ? DEFAULT_LIMIT : u->request->limit;
    if (too_many) {
        call_fail_text(u->call, GRPC_OUT_OF_RANGE, "more than %d key groups: use a longer prefix or a smaller depth",
                       USAGE_GROUPS_MAX);
        return;
    }
    usage_sort(usage, u->request->order);
    core_header(usage->services->core, &header, true);
    response.header = &header;
    response.groups = usage->groups;
    response.n_groups = usage->count < limit ? usage->count : limit;
    response.counters = describe_counters(usage->services, usage->arena);
    response.all = &usage->all;
    response.group_count = usage->count;
    call_reply(u->call, &response.base);
}

static void usage(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = cancelled};
    struct usage_call *u = arena_zalloc(&call->arena, sizeof *u);
    u->call = call;
    u->request = (const Kedgepb__UsageRequest *)message;
    u->usage.services = service;
    u->usage.arena = &call->arena;
    u->usage.prefix = bytes_of(u->request->prefix.data, u->request->prefix.len);
    u->usage.depth = u->request->depth;
    u->usage.live_only = u->request->order == KEDGEPB__USAGE_REQUEST__ORDER__BYTES;
    u->usage.done = answer;
    call->state = u;
    call->handler = &handler;
    usage_begin(&u->usage);
}

static void activity(void *service, struct call *call, const ProtobufCMessage *request)
{
    const struct services *services = service;
    Kedgepb__ActivityResponse response = KEDGEPB__ACTIVITY_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    (void)request;
    core_header(services->core, &header, true);
    response.header = &header;
    activity_report(services, &call->arena, ACTIVITY_ROWS, &response);
    if (services->vitals != NULL) {
        const Kedgepb__Vitals *report = vitals_report(services->vitals, &call->arena);
        response.member = report->name;
        response.events = report->events;
        response.n_events = report->n_events;
    }
    call_reply(call, &response.base);
}

static void vitals(void *service, struct call *call, const ProtobufCMessage *request)
{
    struct services *services = service;
    (void)request;
    if (services->vitals == NULL) {
        call_fail_text(call, GRPC_UNIMPLEMENTED, "this server does not collect health statistics");
        return;
    }
    Kedgepb__Vitals *report = vitals_report(services->vitals, &call->arena);
    call_reply(call, &(access_sees_names(services, call) ? report : vitals_without_names(report, &call->arena))->base);
}

static void scrub(void *service, struct call *call, const ProtobufCMessage *request)
{
    const struct services *services = service;
    struct vitals_integrity *integrity = services->vitals == NULL ? NULL : services->vitals->integrity;
    if (integrity == NULL) {
        call_fail_text(call, GRPC_UNIMPLEMENTED, "this server does not scrub");
        return;
    }
    if (((const Kedgepb__ScrubRequest *)request)->start) {
        integrity->start_scrub(integrity);
    }
    call_reply(call, &integrity->report(integrity, &call->arena)->base);
}

static const struct call_route routes[] = {
    {"/kedgepb.Insight/Scrub", CALL_UNARY, CALL_CONTROL, &kedgepb__scrub_request__descriptor,
     &kedgepb__integrity__descriptor, scrub, NULL},
    {"/kedgepb.Insight/Vitals", CALL_UNARY, CALL_CONTROL, &kedgepb__vitals_request__descriptor,
     &kedgepb__vitals__descriptor, vitals, NULL},
    {"/kedgepb.Insight/Setup", CALL_UNARY, CALL_CONTROL, &kedgepb__setup_request__descriptor,
     &kedgepb__setup_response__descriptor, service_setup, NULL},
    {"/kedgepb.Insight/History", CALL_UNARY, CALL_CONTROL, &kedgepb__history_request__descriptor,
     &kedgepb__history_response__descriptor, service_history, NULL},
    {"/kedgepb.Insight/Activity", CALL_UNARY, CALL_CONTROL, &kedgepb__activity_request__descriptor,
     &kedgepb__activity_response__descriptor, activity, NULL},
    {"/kedgepb.Insight/Usage", CALL_UNARY, CALL_CONTROL, &kedgepb__usage_request__descriptor,
     &kedgepb__usage_response__descriptor, usage, NULL},
};

void service_insight(struct services *services, struct server *server)
{
    access_route(services, server, routes, sizeof routes / sizeof routes[0], services);
}
