/* Streams a response with deferred reads. A service task resolves them, and the transport pulls the bytes. */
#include "grpc/service/deferred_reply.h"

#include "grpc/service/range_fetch.h"
#include "grpc/service/service_range.h"
#include "kv/mvcc/response.h"
#include "kv/usage/txn_reads.h"

/* Allocated in the call's arena. */
struct deferred_reply {
    struct service_task task;
    struct call_source source;
    struct services *services;
    struct call *call;
    struct arena arena; /* holds the message, unless the call's arena does */
    const ProtobufCMessage *message;
    const struct deferred_read *reads;
    struct kv_response *response;
    struct range_fetch *fetch; /* non-NULL while records are being read from disk */
    bool resolving;            /* the task resolves more reads in the middle of the response */
    int error;                 /* of that task */
};

static void end(struct deferred_reply *reply)
{
    service_task_remove(&reply->task);
    range_fetch_cancel(reply->fetch);
    reply->fetch = NULL;
    kv_response_end(reply->response);
    service_free_arena(reply->services, &reply->arena);
}

static void fetched(void *owner)
{
    struct deferred_reply *reply = owner;
    reply->fetch = NULL;
    call_source_ready(reply->call);
}

static void resolve_some(struct service_task *task)
{
    struct deferred_reply *reply = container_of(task, struct deferred_reply, task);
    int progress = kv_response_resolve(reply->response, KV_BUDGET);
    if (progress != KV_MORE) {
        service_task_remove(task);
        reply->resolving = false;
        reply->error = progress == KV_COLD ? 0 : progress; /* source_read starts the prefetch */
        call_source_ready(reply->call);
    }
}

static ssize_t source_read(struct call_source *source, uint8_t *out, size_t cap)
{
    struct deferred_reply *reply = container_of(source, struct deferred_reply, source);
    if (reply->error != 0 || reply->resolving || reply->fetch != NULL) {
        return reply->error;
    }
    size_t n;
    int progress = kv_response_read(reply->response, out, cap, &n);
    if (progress == KV_COLD) {
        reply->fetch = range_fetch_start(reply->services, kv_response_range(reply->response), fetched, reply);
    } else if (progress == KV_UNRESOLVED) {
        reply->resolving = true;
        reply->task.run = resolve_some;
        service_task_add(reply->services, &reply->task);
    }
    return progress < 0 ? progress : (ssize_t)n;
}

static void source_end(struct call_source *source)
{
    end(container_of(source, struct deferred_reply, source));
}

static void measure_again(void *owner)
{
    struct deferred_reply *reply = owner;
    reply->fetch = NULL;
    service_task_add(reply->services, &reply->task);
}

static void measure_some(struct service_task *task)
{
    struct deferred_reply *reply = container_of(task, struct deferred_reply, task);
    int progress = kv_response_resolve(reply->response, KV_BUDGET);
    if (progress == KV_MORE) {
        return;
    }
    if (progress == KV_COLD) {
        service_task_remove(task);
        reply->fetch = range_fetch_start(reply->services, kv_response_range(reply->response), measure_again, reply);
        return;
    }
    uint64_t length = kv_response_bytes(reply->response);
    if (progress < 0) {
        end(reply);
        call_fail(reply->call, progress);
    } else if (length > MAX_SEND_BYTES) {
        end(reply);
        range_fail_too_large(reply->call, length);
    } else {
        service_task_remove(task);
        txn_reads_count(core_kv(reply->services->core), reply->call->request, reply->message, reply->reads);
        call_reply_stream(reply->call, length, &reply->source);
    }
}

static void canceled(struct call *call, int reason)
{
    (void)reason;
    end(call->state);
}

void deferred_reply(struct services *services, struct call *call, const ProtobufCMessage *message,
                    const struct kv_deferred *deferred, struct arena *arena)
{
    static const struct call_handler handler = {.on_cancel = canceled};
    struct deferred_reply *reply = arena_alloc(&call->arena, sizeof *reply);
    *reply = (struct deferred_reply){
        .task.run = measure_some,
        .source = {.read = source_read, .end = source_end},
        .services = services,
        .call = call,
        .message = message,
        .reads = deferred->first,
        .response = kv_response_start(message, deferred),
    };
    if (arena != NULL) {
        arena_join(&reply->arena, arena);
    }
    call->state = reply;
    call->handler = &handler;
    service_task_add(services, &reply->task);
}
