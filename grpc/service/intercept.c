/* Checks that apply to every call, like etcd's interceptors: a learner serves only a few methods, and a call that
 * requires a leader (metadata hasleader) fails without one. */
#include "grpc/service/services.h"

#include "base/log.h"
#include "base/pb/pb.h"
#include "grpc/service/lock_queue.h"
#include "grpc/status_client.h"

/* In election timeouts. etcd checks once per timeout and cancels streams at the third check, after two to three. */
#define NO_LEADER_PERIODS 2

static bool wants_leader(const struct call *call)
{
    struct bytes leader = call_metadata(call, "hasleader");
    return leader.data != NULL && bytes_equal(leader, bytes_str("true"));
}

/* etcd's client resumes a watch at another member after a refusal, but abandons it after "no leader". */
static bool lacks_leader(const struct services *services)
{
    return !core_has_leader(services->core) && services_refusal(services) == 0;
}

/* The fault keeps this member from getting ready, so the connections that wait for that would wait as long. */
static void shed_while_starting(struct services *services)
{
    if (services->start_refusal == 0) {
        log_warn("this member cannot finish its start; forwarding or refusing client requests until it can",
                 log_str("error", error_text(services->refusal)));
        server_start(services->server);
    }
    services->start_refusal = services->refusal;
}

void service_watch_refusal(struct services *services)
{
    int before = services->refusal;
    services->refusal = services_refusal(services);
    if (services->starting && !services->stopping && services->refusal != 0) {
        shed_while_starting(services);
    }
    if (services->forwarder != NULL && (services->refusal != 0 || core_refusal(services->core) != 0)) {
        services->forwarder->begin(services->forwarder);
    }
    if (before == 0 && services->refusal != 0) {
        service_watch_fail(services, services_is_watch, services->refusal);
        lock_queue_fail_waiters(services, services->refusal);
    }
}

static void leaderless_too_long(struct loop_timer *timer)
{
    struct services *services = container_of(timer, struct services, no_leader);
    if (lacks_leader(services)) {
        services->long_leaderless = true;
        service_watch_fail(services, wants_leader, ERR_NO_LEADER);
        server_cut_streams(services->server, wants_leader, ERR_NO_LEADER);
    }
}

void service_watch_leader(struct services *services)
{
    bool leaderless = lacks_leader(services);
    if (leaderless == services->leaderless) {
        return;
    }
    services->leaderless = leaderless;
    services->no_leader.fire = leaderless_too_long;
    if (leaderless) {
        loop_timer_set(services->loop, &services->no_leader,
                       loop_now_ms(services->loop) + NO_LEADER_PERIODS * (uint64_t)services->election_ms);
    } else {
        services->long_leaderless = false;
        loop_timer_stop(services->loop, &services->no_leader);
    }
}

bool services_is_learner(const struct services *services)
{
    const struct kv_member *self = kv_member(core_kv(services->core), core_member_id(services->core));
    return self != NULL && self->learner;
}

/* The only methods that a learner serves. Range must also be serializable, which services_refuse_learner checks. */
static bool learner_serves(const struct call *call)
{
    static const char *const paths[] = {"/etcdserverpb.Maintenance/Status", "/etcdserverpb.Maintenance/Snapshot",
                                        "/etcdserverpb.KV/Range",           "/kedgepb.Insight/Vitals",
                                        "/kedgepb.Insight/Scrub",           "/kedgepb.Migration/Finish"};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        if (strcmp(call->route->path, paths[i]) == 0) {
            return true;
        }
    }
    return false;
}

bool services_refuse_learner(struct services *services, const Etcdserverpb__RangeRequest *range)
{
    return !range->serializable && services_is_learner(services);
}

int services_intercept(void *owner, struct call *call)
{
    struct services *services = owner;
    if (call->forwarded && !services->forwarder->admit(services->forwarder, call)) {
        return ERR_NOT_CAPABLE;
    }
    const bool is_shed = services->start_refusal != 0 && call_metadata(call, STATUS_CLIENT_METADATA).data == NULL;
    if (services->starting && !is_shed && !services_is_status_call(call)) {
        return ERR_NO_LEADER;
    }
    if (kv_cluster_version(core_kv(services->core)) == NULL && !is_shed && !services_is_status_call(call)) {
        return ERR_NOT_CAPABLE;
    }
    if (services_is_learner(services) && !learner_serves(call) && !services_is_status_call(call)) {
        return ERR_NOT_SUPPORTED_FOR_LEARNER;
    }
    struct bytes version = call_metadata(call, "client-api-version");
    if (version.data != NULL && !utf8_valid(version)) {
        return ERR_INVALID_CLIENT_API_VERSION;
    }
    client_counts_begin(&services->counts, call, version);
    if (wants_leader(call) && lacks_leader(services)) {
        return ERR_NO_LEADER;
    }
    call->refuser = &services->refuser;
    return 0;
}
