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
    struct bytes answer;
};

static void left(struct call *call, int reason)
{
    (void)reason;
    list_remove(&((struct held *)call->state)->node);
}

static void keep(struct call *call, struct bytes answer)
{
    static const struct call_handler handler = {.on_cancel = left};
    struct held *held = container_of(call->ops, struct held, ops);
    struct audit *audit = held->services->audit;
    call->ops = held->transport;
    call->stage_ns[CALL_ANSWERED] = clock_monotonic_ns();
    if (!call->audited) {
        call->audited = true;
        audit_call(audit, call, GRPC_OK, core_wall_ms(held->services->core));
    }
    /* A campaign's record can be written before its response is ready. Nothing would wake the loop to release it. */
    if (audit->end <= audit->safe) {
        call_reply_encoded(call, answer, false);
        return;
    }
    call->handler = &handler;
    call->state = held;
    held->answer = answer;
    held->end = audit->end;
    list_push_back(&audit->held, &held->node);
}

static void reply(struct call *call, const ProtobufCMessage *message)
{
    keep(call, pb_pack(message, &call->arena));
}

static void reply_encoded(struct call *call, struct bytes encoded, bool copied)
{
    keep(call, copied ? arena_copy(&call->arena, encoded) : encoded);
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
            call_reply_encoded(held->call, held->answer, false);
        } else {
            call_fail_text(held->call, GRPC_UNAVAILABLE,
                           "the change was applied, but it is not recorded in the audit log yet (--audit-strict): %s",
                           broken);
        }
    }
}
