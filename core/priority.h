/* Leader priority: what the server logs and exports, and which transferee a stopping leader should choose. The rules
 * are in docs/guides/leader-priority.md and docs/reference/members.md. */
#ifndef CORE_PRIORITY_H
#define CORE_PRIORITY_H

#include "core/core.h"

enum priority_reason { PRIORITY_HIGHER, PRIORITY_ARBITER, PRIORITY_SLOW_DISK, PRIORITY_REASONS };

/* A leadership transfer that this member started automatically. */
struct priority_transfer {
    enum priority_reason reason;
    uint64_t to;
    unsigned to_priority;
    uint32_t sync_ms, to_sync_ms; /* 0 = unknown */
    uint64_t begun_ms;
    int error; /* once it has ended */
};

struct priority_status {
    unsigned priority;
    uint64_t begun, ended; /* numbers of transfers; at most one is in progress */
    uint64_t succeeded[PRIORITY_REASONS], failed;
    struct priority_transfer last;
};

const struct priority_status *priority_status(const struct core *core);
const char *priority_reason_name(enum priority_reason reason); /* "priority", "arbiter", "slow-disk" */
/* Chooses the transferee for a leader that stops: the healthy, caught-up voter with the highest priority, or `proposed`
 * if no such voter has a higher priority than that member. */
uint64_t priority_successor(const struct core *core, uint64_t proposed);

#endif
