/* A large store whose index was saved is served before all of it was checked (kv/backend/backend.h, check_later_above).
 * The rest is the first thing that the store's thread does, so that whatever is written, copied or viewed waits for it.
 * Damage ends the member as it would have ended the start. */
#ifndef SERVER_STORAGE_BACKGROUND_VERIFY_H
#define SERVER_STORAGE_BACKGROUND_VERIFY_H

#include "kv/kv.h"

struct background_verify {
    const char *path, *snap_dir;
    const char *advice;   /* for a store that is damaged; may be NULL */
    struct kv_rows *rows; /* kv_rows_again; NULL = everything is checked */
};

/* Store thread. False: the member stops, and must not write to this store. */
bool background_verify_run(struct background_verify *check, struct backend *store, const atomic_bool *give_up);

#endif
