/* The last step of a point-in-time restore: applies a plan's WAL segments to a backend that holds the plan's backup,
 * with the same apply code as a member. Single-threaded; calls block on the destination. */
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

/* Returns NULL, or an error text in the arena. Call it for a plan without segments too, which needs no backend: it
 * still computes and checks the point that the plan reaches. */
const char *backup_rebuild(struct backup_rebuild *rebuild, struct backend *backend, struct arena *arena);

#endif
