/* Encodes a large unary response incrementally. */
#include "grpc/service/long_reply.h"

#include "base/pb/pb.h"
#include <stdlib.h>

#define LONG_BYTES ((size_t)128 * 1024) /* a message in a larger arena is encoded incrementally */
#define SLICE_FIELDS ((size_t)4000)

struct long_reply {
    struct service_task task;
    struct services *services;
    struct call *call;
    struct arena arena;
    struct pb_packer *packer;
};

static void over(struct long_reply *reply)
{
    service_task_remove(&reply->task);
    pb_packer_free(reply->packer);
    service_free_arena(reply->services, &reply->arena);
    free(reply);
}

static void pack_some(struct service_task *task)
{
    struct long_reply *reply = container_of(task, struct long_reply, task);
    if (pb_packer_step(reply->packer, SLICE_FIELDS)) {
        struct call *call = reply->call;
        struct bytes bytes = pb_packer_bytes(reply->packer);
        over(reply);
        call_reply_encoded(call, bytes, false);
    }
}

static void cancelled(struct call *call, int reason)
{
    (void)reason;
    over(call->state);
}

void long_reply(struct services *services, struct call *call, const ProtobufCMessage *message, struct arena *arena)
{
    static const struct call_handler handler = {.on_cancel = cancelled};
    if ((arena == NULL ? &call->arena : arena)->total <= LONG_BYTES) {
        call_reply(call, message);
        return;
    }
    struct long_reply *reply = mem_zalloc(sizeof *reply);
    reply->task.run = pack_some;
    reply->services = services;
    reply->call = call;
    if (arena != NULL) {
        reply->arena = *arena;
        *arena = (struct arena){0};
    }
    reply->packer = pb_packer_new(message, &call->arena);
    call->state = reply;
    call->handler = &handler;
    service_task_add(services, &reply->task);
}
