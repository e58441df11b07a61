/* Delays the response to a change until its audit record is written. */
#include "grpc/service/observe/audit_hold.h"

#include "base/os/clock.h"
#include "base/pb/pb.h"

struct held {
    struct call_ops ops; /* the wrapper that replaces the call's ops until the service responds */
    const struct call_ops *transport;
    const struct services *services;
    struct call *call;
    struct list node;
    uint64_t end; /* audit.end after the call's record */
    struct bytes response;
    struct call_source *source; /* instead of response, if the response is streamed */
    uint64_t source_bytes;
};

static void send_response(struct held *held)
{
    if (held->source != NULL) {
        call_reply_stream(held->call, held->source_bytes, held->source);
    } else {
        call_reply_encoded(held->call, held->response, false);
    }
}

static void drop_response(struct held *held)
{
    if (held->source != NULL) {
        held->source->end(held->source);
    }
}

static void canceled(struct call *call, int reason)
{
    (void)reason;
    struct held *held = call->state;
    list_remove(&held->node);
    drop_response(held);
}

static void keep(struct held *held)
{
    static const struct call_handler handler = {.on_cancel = canceled};
    struct call *call = held->call;
    struct audit *audit = held->services->audit;
    call->ops = held->transport;
    call->stage_ns[CALL_ANSWERED] = clock_monotonic_ns();
    if (!call->audited) {
        call->audited = true;
        audit_call(audit, call, GRPC_OK, core_wall_ms(held->services->core));
    }
    /* A campaign's record can be written before its response is ready. Nothing would wake the loop to release it. */
    if (audit->end <= audit->safe) {
        send_response(held);
        return;
    }
    call->handler = &handler;
    call->state = held;
    held->end = audit->end;
    list_push_back(&audit->held, &held->node);
}

static void reply_encoded(struct call *call, struct bytes encoded, bool copied)
{
    struct held *held = container_of(call->ops, struct held, ops);
    held->response = copied ? arena_copy(&call->arena, encoded) : encoded;
    keep(held);
}

static void reply(struct call *call, const ProtobufCMessage *message)
{
    reply_encoded(call, pb_pack(message, &call->arena), false);
}

static void reply_stream(struct call *call, uint64_t length, struct call_source *source)
{
    struct held *held = container_of(call->ops, struct held, ops);
    held->source = source;
    held->source_bytes = length;
    keep(held);
}

bool audit_admit(const struct services *services, struct call *call, const ProtobufCMessage *request)
{
    struct audit *audit = services->audit;
    if (audit == NULL || !audit->strict || call->route->kind != CALL_UNARY || !audit_changes(audit, call, request)) {
        return true;
    }
    if (audit->broken != NULL) {
        call_fail_text(call, GRPC_UNAVAILABLE,
                       "changes are rejected while this member cannot write its audit log (--audit-strict): %s",
                       audit->broken);
        return false;
    }
    struct held *held = arena_zalloc(&call->arena, sizeof *held);
    held->ops = *call->ops;
    held->ops.reply = reply;
    held->ops.reply_encoded = reply_encoded;
    held->ops.reply_stream = reply_stream;
    held->transport = call->ops;
    held->services = services;
    held->call = call;
    call->ops = &held->ops;
    return true;
}

void audit_mark_written(struct audit *audit, uint64_t safe, const char *broken)
{
    audit->broken = broken;
    audit->safe = safe;
    while (!list_empty(&audit->held)) {
        struct held *held = list_first(&audit->held, struct held, node);
        if (held->end > safe && broken == NULL) {
            return;
        }
        list_remove(&held->node);
        if (held->end <= safe) {
            send_response(held);
        } else {
            drop_response(held);
            call_fail_text(held->call, GRPC_UNAVAILABLE,
                           "the change was applied, but it is not recorded in the audit log yet (--audit-strict): %s",
                           broken);
        }
    }
}
