/* kedgepb.Insight/Setup. One call at a time reads the files, so that a disk that hangs holds only one pool thread. */
#include "grpc/service/services.h"

#include <stdlib.h>

struct reading {
    struct loop_work work;
    struct services *services;
    struct call *call; /* NULL once it is canceled */
    struct arena arena;
    const ProtobufCMessage *response;
};

static void run(struct loop_work *work)
{
    struct reading *r = container_of(work, struct reading, work);
    r->response = r->services->setup->read(r->services->setup, &r->arena);
}

static void done(struct loop_work *work)
{
    struct reading *r = container_of(work, struct reading, work);
    --*server_work_count(r->services->server);
    r->services->reading_setup = false;
    if (r->call != NULL) {
        call_reply(r->call, r->response);
    }
    arena_free(&r->arena);
    free(r);
}

static void canceled(struct call *call, int reason)
{
    (void)reason;
    ((struct reading *)call->state)->call = NULL;
}

void service_setup(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = canceled};
    struct services *services = service;
    (void)message;
    if (services->setup == NULL) {
        call_fail_text(call, GRPC_UNIMPLEMENTED, "this server does not report its configuration");
        return;
    }
    if (services->reading_setup) {
        call_fail_text(call, GRPC_ABORTED, "the member is reading its configuration for another call; try again");
        return;
    }
    struct reading *r = mem_alloc(sizeof *r);
    *r = (struct reading){.work = {.run = run, .done = done}, .services = services, .call = call};
    call->handler = &handler;
    call->state = r;
    services->reading_setup = true;
    ++*server_work_count(services->server);
    loop_work_start(services->loop, &r->work);
}
