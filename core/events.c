/* A bounded queue of the core's events, which the server takes and logs. */
#include "core/core_impl.h"

/* The oldest goes when nobody takes them, as in the simulator. */
void event_add(struct core *core, const struct core_event *note)
{
    struct notes *notes = &core->notes;
    notes->items[(notes->first + notes->count) % CORE_EVENTS] = *note;
    if (notes->count < CORE_EVENTS) {
        notes->count++;
    } else {
        notes->first = (notes->first + 1) % CORE_EVENTS;
    }
}

bool core_take_event(struct core *core, struct core_event *note)
{
    struct notes *notes = &core->notes;
    if (notes->count == 0) {
        return false;
    }
    *note = notes->items[notes->first];
    notes->first = (notes->first + 1) % CORE_EVENTS;
    notes->count--;
    return true;
}
