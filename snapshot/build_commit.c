/* Commits batches of records to a new database while the next batch is filled. */
#include "snapshot/build_commit.h"

#include "base/check.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "base/os/writeback.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* Starts writeback for the file's new pages, with at most two chunks in flight, because a WAL sync on the same disk
 * waits for them. LMDB appends nearly all of its pages, so the final sync has little left to do. */
static int write_back(struct build_commit *c)
{
    off_t size = (off_t)backend_stats(c->backend).size_bytes;
    int failed = 0;
    while (c->file >= 0 && failed == 0 && size >= c->written + WRITEBACK_BYTES) {
        off_t before = c->written == 0 ? 0 : c->written - WRITEBACK_BYTES;
        failed = writeback_quickly(c->file, before, c->written, c->written + WRITEBACK_BYTES);
        c->written += WRITEBACK_BYTES;
    }
    return failed == 0 ? 0 : failed == ENOSPC || failed == EDQUOT ? ERR_DISK_FULL : ERR_IO;
}

static int commit_now(struct build_commit *c, struct build_batch *batch)
{
    const uint8_t *at = batch->data.data;
    for (size_t k = 0; k < batch->count; k++) {
        struct backend_op *op = &batch->ops[k];
        op->key.data = at;
        op->value.data = at + op->key.len;
        at += op->key.len + op->value.len;
    }
    const struct backend_batch ops = {
        .ops = batch->ops, .count = batch->count, .bytes = batch->data.len, .index = batch->index, .term = batch->term};
    int error = backend_commit(c->backend, &ops);
    batch->count = 0;
    batch->data.len = 0;
    return error != 0 ? error : write_back(c);
}

/* --- the commit thread -------------------------------------------------------------------------------------------- */

static void *run(void *arg)
{
    struct build_commit *c = arg;
    pthread_mutex_lock(&c->lock);
    while (!c->stop || c->handed != NULL) {
        if (c->handed == NULL) {
            pthread_cond_wait(&c->changed, &c->lock);
            continue;
        }
        struct build_batch *batch = c->handed;
        pthread_mutex_unlock(&c->lock);
        int error = commit_now(c, batch);
        pthread_mutex_lock(&c->lock);
        c->error = c->error != 0 ? c->error : error;
        c->handed = NULL;
        pthread_cond_broadcast(&c->changed);
    }
    pthread_mutex_unlock(&c->lock);
    return NULL;
}

/* Waits for the previous commit, then gives `batch` to the thread unless it is NULL. */
static int hand_over(struct build_commit *c, struct build_batch *batch)
{
    pthread_mutex_lock(&c->lock);
    while (c->handed != NULL) {
        pthread_cond_wait(&c->changed, &c->lock);
    }
    int error = c->error;
    if (batch != NULL && error == 0) {
        c->handed = batch;
        pthread_cond_broadcast(&c->changed);
    }
    pthread_mutex_unlock(&c->lock);
    return error;
}

/* --- public functions --------------------------------------------------------------------------------------------- */

void build_commit_begin(struct build_commit *c, struct backend *backend, const char *path, bool threaded)
{
    c->backend = backend;
    c->filling = &c->batches[0];
    c->file = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    pthread_mutex_init(&c->lock, NULL);
    pthread_cond_init(&c->changed, NULL);
    c->threaded = threaded && thread_try_start(&c->thread, "store-build", run, c) == 0;
}

void build_commit_add(struct build_commit *c, enum backend_table table, struct bytes key, struct bytes value)
{
    struct build_batch *batch = c->filling;
    CHECK(batch->count < BUILD_BATCH_OPS);
    batch->ops[batch->count++] = (struct backend_op){
        .kind = BACKEND_PUT, .table = (uint8_t)table, .key = {.len = key.len}, .value = {.len = value.len}};
    buffer_append(&batch->data, key.data, key.len);
    if (value.len > 0) {
        buffer_append(&batch->data, value.data, value.len);
    }
}

bool build_commit_is_full(const struct build_commit *c)
{
    /* In a server, any thread of a pool may commit, and each keeps the heap that LMDB needed for one batch. */
    const size_t most_bytes = c->threaded ? BUILD_BATCH_BYTES : BUILD_BATCH_BYTES / 4;
    return c->filling->count == BUILD_BATCH_OPS || c->filling->data.len >= most_bytes;
}

int build_commit_batch(struct build_commit *c, uint64_t index, uint64_t term)
{
    struct build_batch *batch = c->filling;
    batch->index = index;
    batch->term = term;
    if (!c->threaded) {
        return commit_now(c, batch);
    }
    c->filling = batch == &c->batches[0] ? &c->batches[1] : &c->batches[0];
    return hand_over(c, batch);
}

int build_commit_wait(struct build_commit *c)
{
    return c->threaded ? hand_over(c, NULL) : 0;
}

void build_commit_free(struct build_commit *c)
{
    if (c->filling == NULL) {
        return;
    }
    if (c->threaded) {
        pthread_mutex_lock(&c->lock);
        c->stop = true;
        pthread_cond_broadcast(&c->changed);
        pthread_mutex_unlock(&c->lock);
        CHECK(pthread_join(c->thread, NULL) == 0);
    }
    pthread_mutex_destroy(&c->lock);
    pthread_cond_destroy(&c->changed);
    if (c->file >= 0) {
        close(c->file);
    }
    buffer_free(&c->batches[0].data);
    buffer_free(&c->batches[1].data);
    c->filling = NULL;
}
