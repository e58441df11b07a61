/* Double-buffered batches of records for a new database: one is committed while the next is filled. Private to
 * snapshot/build*.c. */
#ifndef SNAPSHOT_BUILD_COMMIT_H
#define SNAPSHOT_BUILD_COMMIT_H

#include "kv/backend/backend.h"
#include <pthread.h>
#include <sys/types.h>

enum { BUILD_BATCH_BYTES = 4 << 20, BUILD_BATCH_OPS = 20000 };

/* Keys and values are stored consecutively in `data`. */
struct build_batch {
    struct backend_op ops[BUILD_BATCH_OPS];
    size_t count;
    struct buffer data;
    uint64_t index, term;
};

struct build_commit {
    struct backend *backend;
    int file;      /* the database file's descriptor, for writeback; -1 = none */
    off_t written; /* writeback has started up to this offset */
    struct build_batch batches[2];
    struct build_batch *filling;
    bool threaded;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct build_batch *handed; /* the batch being committed; `lock` protects this and the fields below */
    bool stop;
    int error; /* the first commit error */
};

/* path: the backend's file, or NULL if it has none. */
void build_commit_begin(struct build_commit *c, struct backend *backend, const char *path, bool threaded);
/* Adds a record to the batch that is being filled. */
void build_commit_add(struct build_commit *c, enum backend_table table, struct bytes key, struct bytes value);
bool build_commit_is_full(const struct build_commit *c);
/* Commits the current batch, in the background if threaded. Returns 0, or the error of this or an earlier commit. */
int build_commit_batch(struct build_commit *c, uint64_t index, uint64_t term);
/* Waits until no commit is running. */
int build_commit_wait(struct build_commit *c);
/* A zeroed struct is allowed. */
void build_commit_free(struct build_commit *c);

#endif
