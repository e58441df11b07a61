/* The common path of write calls: proposes the request to Raft and responds with the result of applying it. */
#include "grpc/service/deferred_reply.h"
#include "grpc/service/long_reply.h"
#include "grpc/service/observe/write_record.h"
#include "grpc/service/service_range.h"
#include "kv/usage/txn_reads.h"

/* Fast path for a put response that has only a header, as most do. Returns false for any other response. */
static bool reply_header(const struct service_write *write, const ProtobufCMessage *message)
{
    const Etcdserverpb__PutResponse *response = (const Etcdserverpb__PutResponse *)message;
    if (message->descriptor != &etcdserverpb__put_response__descriptor || response->prev_kv != NULL) {
        return false;
    }
    uint8_t *answer = arena_alloc(&write->call->arena, RANGE_EDGE_MAX);
    size_t len = range_head_encode(write->services->core, response->header->revision, answer);
    call_reply_encoded(write->call, bytes_of(answer, len), false);
    return true;
}

static void written(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct service_write *write = request->owner;
    service_agreed(write->call, request->agreed_ns);
    write->call->stage_ns[CALL_LOGGED] = request->logged_ns;
    write_record_done(write->services, write->call, request, error);
    if (error != 0) {
        call_fail(write->call, error);
    } else if (write->after != NULL) {
        write->after(write, response);
    } else if (request->deferred.first != NULL) {
        deferred_reply(write->services, write->call, response, &request->deferred, request->arena);
    } else if (!reply_header(write, response)) {
        txn_reads_count(core_kv(write->services->core), write->call->request, response, NULL);
        long_reply(write->services, write->call, response, request->arena);
    }
}

static void write_cancelled(struct call *call, int reason)
{
    (void)reason;
    struct service_write *write = call->state;
    write_record_abandoned(write->services, call, &write->request);
    core_cancel(write->services->core, &write->request);
}

/* Returns the client's encoded request for reuse in the Raft entry, unless the service built another request. */
static struct bytes as_sent(const struct call *call, const Etcdserverpb__InternalRaftRequest *internal)
{
    const void *sent = call->request;
    bool same = sent != NULL && (sent == internal->put || sent == internal->delete_range || sent == internal->txn);
    return same ? call->encoded : (struct bytes){0};
}

void service_propose(struct services *services, struct call *call, Etcdserverpb__InternalRaftRequest *internal,
                     void (*after)(struct service_write *write, ProtobufCMessage *response))
{
    static const struct call_handler handler = {.on_cancel = write_cancelled};
    struct service_write *write = arena_zalloc(&call->arena, sizeof *write);
    write->call = call;
    write->services = services;
    write->after = after;
    write->request.done = written;
    write->request.owner = write;
    write->request.deferred.above_bytes = after == NULL ? BUILD_WHOLE_BYTES : 0;
    write->request.encoded = as_sent(call, internal);
    int error = access_who(services, call, &write->request.who);
    error = error != 0 ? error : core_propose(services->core, &write->request, internal);
    if (error != 0 && write->request.refusal != NULL) {
        call_finish(call, error_code(error), write->request.refusal);
        return;
    }
    if (error != 0) {
        call_fail(call, error);
        return;
    }
    call->state = write;
    call->handler = &handler;
}
