/* Verifies a large backend after the member has started to serve (--backend-check-first-bytes). The storage thread does this before
 * anything else, so commits, copies and snapshots wait for it. On corruption the member restarts to repair
 * itself, or with --self-heal=off exits as it would have at start-up. */
#ifndef SERVER_STORAGE_BACKGROUND_VERIFY_H
#define SERVER_STORAGE_BACKGROUND_VERIFY_H

#include "kv/kv.h"

struct background_verify {
    const char *path, *snap_dir;
    const char *advice;   /* for a store that is damaged; may be NULL */
    struct kv_rows *rows; /* kv_rows_again; NULL = everything is checked */
};

/* Store thread. False: the member stops, and must not write to this store. */
bool background_verify_run(struct background_verify *check, struct backend *backend, const atomic_bool *give_up);

#endif
