/* What the core's self-repair files share: whether repair is enabled, and the host's callback. */
#include "core/core_impl.h"

bool repair_enabled(const struct core *core)
{
    return core->config.self_heal != SELF_HEAL_OFF && core->env->damaged != NULL;
}

void core_on_repair(struct core *core, void (*notify)(void *arg, enum core_repair_outcome outcome), void *arg)
{
    core->repair.notify = notify;
    core->repair.notify_arg = arg;
}

void repair_notify(struct core *core, enum core_repair_outcome outcome)
{
    if (core->repair.notify != NULL) {
        core->repair.notify(core->repair.notify_arg, outcome);
    }
}
