/* The kedgepb.Migration service, which ends the hold on the cluster version (core/cluster_version.h). */
#include "base/version.h"
#include "core/cluster_version.h"
#include "grpc/migration.pb-c.h"
#include "grpc/service/services.h"
#include <inttypes.h>

struct finish_call {
    struct core_finish finish;
    struct call *call;
    struct core *core;
};

/* A member has no name until it has started. */
static const char *describe_member(const struct finish_call *f)
{
    const struct kv_member *member = kv_member(core_kv(f->core), f->finish.member);
    return member == NULL || member->name[0] == '\0'
               ? arena_printf(&f->call->arena, "%" PRIx64, f->finish.member)
               : arena_printf(&f->call->arena, "%s (%" PRIx64 ")", member->name, member->id);
}

static void reply(const struct finish_call *f)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Kedgepb__FinishResponse response = KEDGEPB__FINISH_RESPONSE__INIT;
    core_header(f->core, &header, true);
    response.header = &header;
    response.version = arena_printf(&f->call->arena, "%d.%d", VERSION_MAJOR, VERSION_MINOR);
    if (f->finish.outcome == CORE_FINISH_RAISED) {
        response.previous_version = arena_printf(&f->call->arena, "%u.%u", f->finish.major, f->finish.minor);
    }
    call_reply(f->call, &response.base);
}

static void finished(struct core_finish *finish, int error)
{
    const struct finish_call *f = finish->owner;
    if (error != 0) {
        call_fail(f->call, error);
        return;
    }
    switch (finish->outcome) {
    case CORE_FINISH_RAISED:
    case CORE_FINISH_NOT_HELD:
        reply(f);
        break;
    case CORE_FINISH_DOWNGRADING:
        call_fail_text(f->call, GRPC_FAILED_PRECONDITION,
                       "a downgrade is in progress: cancel it with \"kedgectl downgrade cancel\", then try again");
        break;
    case CORE_FINISH_UNREACHABLE:
        call_fail_text(f->call, GRPC_FAILED_PRECONDITION,
                       "member %s is unreachable, so its version is unknown: start it or remove it, then try again",
                       describe_member(f));
        break;
    case CORE_FINISH_OLD_MEMBER:
        call_fail_text(f->call, GRPC_FAILED_PRECONDITION,
                       "member %s still runs etcd %u.%u: replace it with kedge or remove it, then try again",
                       describe_member(f), finish->major, finish->minor);
        break;
    }
}

static void cancelled(struct call *call, int reason)
{
    (void)reason;
    core_finish_cancel(&((struct finish_call *)call->state)->finish);
}

static void finish_migration(void *service, struct call *call, const ProtobufCMessage *request)
{
    static const struct call_handler handler = {.on_cancel = cancelled};
    const struct services *services = service;
    struct finish_call *f = arena_zalloc(&call->arena, sizeof *f);
    (void)request;
    *f = (struct finish_call){.finish = {.done = finished, .owner = f}, .call = call, .core = services->core};
    call->state = f;
    call->handler = &handler;
    int error = core_finish_migration(f->core, &f->finish);
    if (error != 0) {
        call_fail(call, error);
    }
}

static const struct call_route routes[] = {
    {"/kedgepb.Migration/Finish", CALL_UNARY, CALL_CONTROL, &kedgepb__finish_request__descriptor,
     &kedgepb__finish_response__descriptor, finish_migration, NULL},
};

void service_migration(struct services *services, struct server *server)
{
    access_route(services, server, routes, sizeof routes / sizeof routes[0], services);
}
