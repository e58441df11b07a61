/* The last step of a point-in-time restore: the WAL segments of a plan are applied to a store that holds the plan's
 * backup, by the code that members apply entries with. One thread, which waits for the destination. */
#ifndef CORE_BACKUP_REBUILD_H
#define CORE_BACKUP_REBUILD_H

#include "kv/backend/backend.h"
#include "snapshot/backup/backup_plan.h"

struct backup_rebuild {
    struct backup_store *store;
    const struct backup_plan *plan;
    const struct age_keys *keys; /* may be NULL */
    /* Before each segment; false aborts. May be NULL. */
    bool (*progress)(struct backup_rebuild *rebuild, size_t segments_done);

    /* out */
    struct backup_point reached;
    const char *warning; /* with plan->allow_incomplete: why it stopped early; or NULL */
};

/* NULL, or what is wrong, in the arena. A plan without segments needs no backend. Also call it for such a plan: it says
 * which point the plan reaches, and checks that. */
const char *backup_rebuild(struct backup_rebuild *rebuild, struct backend *backend, struct arena *arena);

#endif
