/* State and helpers that the gRPC services share. */
#include "grpc/service/services.h"

#include "grpc/service/lock_queue.h"
#include "grpc/service/observe/write_attribution.h"
#include "grpc/service/observe/write_record.h"
#include "grpc/service/password.h"
#include "grpc/service/range_fetch.h"

static bool run(struct loop_hook *hook)
{
    struct services *services = container_of(hook, struct services, hook);
    service_watch_leader(services);
    service_watch_refusal(services);
    service_health_run(services);
    range_fetch_history(services);
    bool more = service_watch_run(services);
    return service_tasks_run(services) || more;
}

int services_check(const void *owner, const ProtobufCMessage *request)
{
    const struct services *services = owner;
    return request->descriptor == &etcdserverpb__txn_request__descriptor
               ? kv_check_txn((const Etcdserverpb__TxnRequest *)request, services->max_txn_ops)
               : 0;
}

void services_observe(void *owner, const struct call *call, enum grpc_code code, struct bytes text, size_t sent_bytes)
{
    struct services *services = owner;
    if (code == GRPC_OK && call->request != NULL && call->route->request == &etcdserverpb__range_request__descriptor) {
        const Etcdserverpb__RangeRequest *range = (const Etcdserverpb__RangeRequest *)call->request;
        kv_count_read(core_kv(services->core), bytes_of(range->key.data, range->key.len), sent_bytes);
    }
    client_counts_end(&services->counts, core_times(services->core), call, code);
    stages_observe(&services->stages, call);
    if (services->audit != NULL && !call->audited) {
        audit_call(services->audit, call, code, core_wall_ms(services->core));
    }
    slow_observe(&services->slow, call, code, text, sent_bytes);
    trace_call(&services->trace, call, code, text);
}

void services_register(struct services *services, struct server *server)
{
    list_init(&services->tasks);
    list_init(&services->watching);
    list_init(&services->watches);
    list_init(&services->to_reauthorize);
    list_init(&services->lock_queues);
    list_init(&services->health);
    list_init(&services->fetches);
    services->serving = true;
    services->server = server;
    services->election_ms = services->election_ms == 0 ? 1000 : services->election_ms;
    services->passwords = passwords_new(services->loop, services->bcrypt_cost, server_work_count(server));
    services->authors = write_attribution_new(services->loop->now_ns);
    write_record_start(services);
    slow_init(&services->slow, services->loop);
    client_counts_init(&services->counts);
    services->refuser.refuse = services_refuse;
    services->hook.run = run;
    loop_hook_add(services->loop, &services->hook);
    service_kv(services, server);
    service_watch(services, server);
    service_lease(services, server);
    service_cluster(services, server);
    service_maintenance(services, server);
    service_auth(services, server);
    service_lock(services, server);
    service_election(services, server);
    service_health(services, server);
    service_insight(services, server);
    service_migration(services, server);
}

void services_stop(struct services *services)
{
    services->stopping = true;
    lock_queue_fail_waiters(services, ERR_STOPPED);
}

void services_close(struct services *services)
{
    loop_hook_remove(services->loop, &services->hook);
    loop_timer_stop(services->loop, &services->no_leader);
    range_fetch_cancel(services->history_fetch);
    services->history_fetch = NULL;
    slow_close(&services->slow);
}

void services_free(struct services *services)
{
    access_free(services);
    arena_free(&services->spent);
    passwords_free(services->passwords);
    write_attribution_free(services->authors);
    trace_export_free(services->trace.to);
}
