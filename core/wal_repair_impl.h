/* Repairs the WAL of a running member. */
#ifndef CORE_WAL_REPAIR_IMPL_H
#define CORE_WAL_REPAIR_IMPL_H

#include "core/core.h"

struct wal_repair {
    uint64_t due_ms;
};

void wal_repair_slice(struct core *core);
uint64_t wal_repair_deadline(const struct core *core);
void wal_repair_stop(struct core *core);

#endif
