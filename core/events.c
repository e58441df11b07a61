/* A bounded queue of the core's events, which the server takes and logs. */
#include "core/core_impl.h"

/* If the queue is full, the oldest event is dropped. The simulator never takes any. */
void event_add(struct core *core, const struct core_event *note)
{
    struct events_state *events = &core->events;
    events->items[(events->first + events->count) % CORE_EVENTS] = *note;
    if (events->count < CORE_EVENTS) {
        events->count++;
    } else {
        events->first = (events->first + 1) % CORE_EVENTS;
    }
}

bool core_take_event(struct core *core, struct core_event *note)
{
    struct events_state *events = &core->events;
    if (events->count == 0) {
        return false;
    }
    *note = events->items[events->first];
    events->first = (events->first + 1) % CORE_EVENTS;
    events->count--;
    return true;
}
