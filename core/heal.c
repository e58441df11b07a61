/* What the core's self-repair files share: whether repair is enabled, and the host's callback. */
#include "core/core_impl.h"

bool heal_enabled(const struct core *core)
{
    return core->config.self_heal != SELF_HEAL_OFF && core->env->damaged != NULL;
}

void core_on_heal(struct core *core, void (*notify)(void *arg, enum core_heal_outcome outcome), void *arg)
{
    core->heal.notify = notify;
    core->heal.notify_arg = arg;
}

void heal_notify(struct core *core, enum core_heal_outcome outcome)
{
    if (core->heal.notify != NULL) {
        core->heal.notify(core->heal.notify_arg, outcome);
    }
}
