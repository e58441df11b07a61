/* The core's side of repairing the WAL in place (core/repair/wal_repair.h). */
#ifndef CORE_WAL_REPAIR_IMPL_H
#define CORE_WAL_REPAIR_IMPL_H

#include "core/core.h"

struct wal_repair {
    bool needed;
    uint64_t index;  /* the damage may affect entries up to here */
    uint64_t due_ms; /* of the next attempt, after one has failed; 0 if it need not wait */
    struct core_wal_repair job;
};

void wal_repair_slice(struct core *core);
uint64_t wal_repair_deadline(const struct core *core);
void wal_repair_stop(struct core *core);

/* If a checkpoint at this position should repair the WAL, returns what its job needs. Otherwise NULL. */
struct core_wal_repair *wal_repair_due(struct core *core, struct raft_position at);
void wal_repair_done(struct core *core, int error);

/* Handles corruption found by a WAL read. False if the member cannot continue, because apply needs those entries. */
bool wal_repair_read_failed(struct core *core, const struct core_log_read *read);

/* batches.c: starts the repair if it is due, without waiting for another commit. */
void wal_repair_checkpoint(struct core *core);

#endif
