/* The store without its free space, in a file of its own that takes its name. The store goes on meanwhile:
 *
 * 1. the store's thread begins, and notes from then on what it commits (kv/backend/backend_follow.h);
 * 2. the builder's thread copies the pages in use and walks all of the copy: what is not to be believed after a crash
 * is not begun with;
 * 3. the store's thread brings the copy up to date, a piece between any two of its other jobs, each piece larger than
 * the one before, so that there is an end; then the copy is the store. */
#ifndef SERVER_STORAGE_DEFRAGMENT_H
#define SERVER_STORAGE_DEFRAGMENT_H

#include "core/job.h"
#include "kv/backend/backend_follow.h"
#include "server/storage/generation.h"

struct defragment {
    const struct generation_config *config;
    struct backend *from, *copy; /* from: NULL = none is under way */
    struct backend_follow follow;
    size_t piece_bytes;
    struct backend_stats before;
    uint64_t begun_ns;
    int error;
};

void defragment_begin(struct defragment *d, const struct generation_config *config, struct backend *store);
/* A batch was committed to the store. */
void defragment_committed(struct defragment *d, const struct backend_batch *batch);

/* The builder's part. Stops early when *give_up becomes true. */
void defragment_copy(struct defragment *d, const atomic_bool *give_up);

/* A piece of the third part. False: there is more to do. True: it is over, and *out says how; an error is returned only
 * when it is not known what a crash would leave. */
bool defragment_piece(struct defragment *d, struct core_defragment *out, int *error);

#endif
