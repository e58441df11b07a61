/* Repairs the WAL of a running member. */
#include "core/core_impl.h"

void wal_repair_slice(struct core *core)
{
    (void)core;
}

uint64_t wal_repair_deadline(const struct core *core)
{
    (void)core;
    return UINT64_MAX;
}

void wal_repair_stop(struct core *core)
{
    (void)core;
}
