/* Verifies a large backend after the member has started to serve (--backend-check-first-bytes). The store thread does
 * this before anything else, so commits, copies and snapshots wait for it. On corruption the member restarts to repair
 * itself, or with --self-heal=off exits as it would have at startup. */
#ifndef SERVER_STORAGE_BACKGROUND_VERIFY_H
#define SERVER_STORAGE_BACKGROUND_VERIFY_H

#include "kv/kv.h"

struct background_verify {
    const char *path, *snap_dir;
    const char *advice;   /* logged if the database is corrupt; may be NULL */
    struct kv_rows *rows; /* from kv_rows_again; NULL = already fully verified */
};

/* Runs on the store thread. Returns false if the member is stopping; it must then not write to this backend. */
bool background_verify_run(struct background_verify *check, struct backend *backend, const atomic_bool *give_up);

#endif
