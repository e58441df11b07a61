/* The state of priority.c, which moves leadership to the member that should lead. */
#ifndef CORE_PRIORITY_IMPL_H
#define CORE_PRIORITY_IMPL_H

#include "core/priority.h"

/* Measures how long an entry takes to become durable here, one entry at a time, and averages over a window. */
struct sync_meter {
    uint64_t index, appended_ms; /* of the entry that is being timed; index 0 = none */
    uint64_t window_ms;          /* when the window began */
    uint64_t count, total_ms;    /* in the window */
    uint32_t mean_ms;            /* of the last complete window; 0 = there was none */
};

/* After a transfer, the next one has to wait. */
struct transfer_pause {
    uint64_t length_ms, until_ms;
};

struct priority {
    uint64_t due_ms; /* of the next check */
    struct priority_status status;
    struct sync_meter syncs;
    uint32_t slow_sync_ms;  /* the sync time at which this member last gave up leadership */
    uint64_t slow_until_ms; /* until then, it reports a sync time of at least slow_sync_ms */
    struct transfer_pause pause, arbiter_pause;
    struct core_request request;
    uint64_t term; /* in which the candidates were observed */
    struct priority_candidate *candidates;
    size_t candidate_count;
};

void priority_slice(struct core *core);
uint64_t priority_deadline(const struct core *core);
void priority_stop(struct core *core);

#endif
