/* Handles calls at a member that cannot serve (core_refusal). It forwards them if it can. Otherwise it refuses them,
 * in ways that make clients try another member. */
#include "grpc/service/services.h"

#include "grpc/status_client.h"

/* The calls that `kedgectl status` and `kedgeutl init` need. For other clients, a learner refuses MemberList, as in etcd. */
bool services_is_status_call(const struct call *call)
{
    return strcmp(call->route->path, "/kedgepb.Insight/Vitals") == 0 ||
           strcmp(call->route->path, "/kedgepb.Insight/Setup") == 0 ||
           (strcmp(call->route->path, "/etcdserverpb.Cluster/MemberList") == 0 &&
            call_metadata(call, STATUS_CLIENT_METADATA).data != NULL);
}

/* A start needs the disk, so waiting for a request timeout would only hold clients that the others can serve. */
static bool start_hangs(const struct services *services)
{
    const struct core *core = services->core;
    return services->starting && core_disk_hangs(core) && core_has_leader(core) &&
           core_raft_status(core).role != RAFT_LEADER;
}

int services_refusal(const struct services *services)
{
    int refusal = core_refusal(services->core);
    if (refusal == 0 && start_hangs(services)) {
        return ERR_MEMBER_STALLED;
    }
    /* Without a leader, the other members are no better than one whose disk is full. */
    return refusal == ERR_MEMBER_FULL && core_raft_status(services->core).leader == RAFT_NONE ? 0 : refusal;
}

bool services_is_watch(const struct call *call)
{
    return strcmp(call->route->path, "/etcdserverpb.Watch/Watch") == 0;
}

/* A call is forwarded only once, so that it cannot circle between two members. */
static struct services_forwarder *forwarder_for(const struct services *services, const struct call *call)
{
    return call->forwarded ? NULL : services->forwarder;
}

bool services_divert(struct services *services, struct call *call)
{
    struct services_forwarder *forwarder = forwarder_for(services, call);
    if (forwarder != NULL && forwarder->active && forwarder->take(forwarder, call, 0)) {
        return true;
    }
    /* Until it is ready, this member's keys, users and roles may be old or unverified. */
    if (services->start_refusal != 0 && !services_is_status_call(call)) {
        call_fail(call, services->start_refusal);
        return true;
    }
    if (services->refusal != 0 && services_is_watch(call)) {
        call_fail(call, services->refusal);
        return true;
    }
    return false;
}

void services_refuse(struct call_refuser *refuser, struct call *call, int error)
{
    struct services *services = container_of(refuser, struct services, refuser);
    struct services_forwarder *forwarder = forwarder_for(services, call);
    if (forwarder != NULL) {
        forwarder->begin(forwarder); /* a leader refuses writes before core_refusal says so */
        if (forwarder->take(forwarder, call, error)) {
            return;
        }
        if (!forwarder->may_forward(forwarder, call)) {
            call_ask_to_reconnect(call);
        }
    }
    call_finish(call, error_code(error), redirect_text(&services->redirects, call, error));
}
