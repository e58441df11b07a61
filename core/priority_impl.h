/* Moves leadership to the member that should lead. */
#ifndef CORE_PRIORITY_IMPL_H
#define CORE_PRIORITY_IMPL_H

#include "core/core.h"

struct priority {
    uint64_t due_ms;
};

void priority_slice(struct core *core);
uint64_t priority_deadline(const struct core *core);
void priority_stop(struct core *core);

#endif
