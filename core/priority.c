/* Moves leadership to the member that should lead. */
#include "core/core_impl.h"

void priority_slice(struct core *core)
{
    (void)core;
}

uint64_t priority_deadline(const struct core *core)
{
    (void)core;
    return UINT64_MAX;
}

void priority_stop(struct core *core)
{
    (void)core;
}
