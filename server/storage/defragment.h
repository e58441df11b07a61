/* Online defragmentation. The database is copied without its free pages to a new file, which then replaces it. The
 * member keeps serving meanwhile.
 *
 * 1. The backend thread starts to record what it commits (kv/backend/backend_follow.h).
 *
 * 2. The builder thread copies the pages in use and verifies the whole copy, so that a copy that would fail
 * verification after a crash is never used.
 *
 * 3. The backend thread applies the recorded changes to the copy in batches between its other jobs. Each batch is
 * larger than the previous one, so that it finishes. The copy then becomes the database. */
#ifndef SERVER_STORAGE_DEFRAGMENT_H
#define SERVER_STORAGE_DEFRAGMENT_H

#include "core/job.h"
#include "kv/backend/backend_follow.h"
#include "server/storage/generation.h"

struct defragment {
    const struct generation_config *config;
    struct backend *from, *copy; /* from is NULL unless a defragmentation is running */
    struct backend_follow follow;
    size_t chunk_bytes;
    struct backend_stats before;
    uint64_t begun_ns;
    int error;
};

void defragment_begin(struct defragment *d, const struct generation_config *config, struct backend *backend);
/* Call after each batch is committed to the backend. */
void defragment_committed(struct defragment *d, const struct backend_batch *batch);

/* Step 2, on the builder thread. Stops early when *give_up becomes true. */
void defragment_copy(struct defragment *d, const atomic_bool *give_up);

/* Runs one batch of step 3. Returns false if there is more to do, and true with the result in *out when finished. An
 * error is returned only if the state after a crash would be unknown. */
bool defragment_catch_up(struct defragment *d, struct core_defragment *out, int *error);

#endif
