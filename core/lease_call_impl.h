/* Shared by lease_call.c and lease_forward.c. */
#ifndef CORE_LEASE_CALL_IMPL_H
#define CORE_LEASE_CALL_IMPL_H

#include "core/core_impl.h"

/* Each state names its list in struct lease_calls. */
enum lease_call_state {
    CALL_NONE,
    CALL_QUEUED,   /* queued */
    CALL_ANSWERED, /* queued, with the leader's result; ERR_AGAIN = retry */
    CALL_DELAYED,  /* delayed */
    CALL_HELD,     /* held_renewals or held_queries */
    CALL_ASKING,   /* out */
    CALL_READING,  /* out */
    CALL_DECIDING, /* out */
};

static inline void lease_call_move(struct core_lease_call *call, enum lease_call_state state, struct list *list)
{
    list_remove(&call->node);
    call->state = (uint8_t)state;
    list_push_back(list, &call->node);
}

/* Whether lease_forward_send has work to do. */
bool lease_forward_due(const struct core *core);
/* Sends held calls to the leader. Each comes back to the queue. */
void lease_forward_send(struct core *core);
/* Takes a call in CALL_ASKING out of its request, and cancels a request that carries no other call. */
void lease_forward_leave(struct core_lease_call *call);

#endif
