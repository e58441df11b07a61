/* Verifies a snapshot's trailing SHA-256 on a background thread. */
#include "snapshot/bbolt/checksum.h"

#include "base/check.h"
#include "base/error.h"
#include "base/os/thread.h"
#include <openssl/evp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

/* GAP: the most that an offer may skip. A reader skips the branch pages that it has read ahead of their leaves. */
enum { CHUNK = 1 << 20, RING = 8 * CHUNK, GAP = 256 << 10 };

struct snapshot_checksum {
    struct snapshot_source *source;
    uint64_t end; /* of the bytes to hash */
    bool shared;
    uint8_t *ring;   /* the byte at offset N waits at N % RING; the thread's own chunk if `shared` */
    uint64_t filled; /* the caller has put all bytes before this offset into the ring */
    pthread_t thread;
    int error, error_number; /* the thread's, until it is joined */
    uint8_t is[EVP_MAX_MD_SIZE];

    pthread_mutex_t lock; /* protects the fields below */
    pthread_cond_t changed;
    uint64_t ready, hashed; /* the thread may hash up to `ready` */
    bool canceled;
};

static size_t chunk_len(uint64_t at, uint64_t end)
{
    uint64_t rest = CHUNK - at % CHUNK;
    return (size_t)(end - at < rest ? end - at : rest);
}

/* --- the thread --------------------------------------------------------------------------------------------------- */

/* Releases the bytes before `at`, and waits for the chunk there. False if the verification is canceled. */
static bool await_chunk(struct snapshot_checksum *c, uint64_t at)
{
    pthread_mutex_lock(&c->lock);
    c->hashed = at;
    pthread_cond_signal(&c->changed);
    while (c->ready == at && !c->canceled) {
        pthread_cond_wait(&c->changed, &c->lock);
    }
    bool canceled = c->canceled;
    pthread_mutex_unlock(&c->lock);
    return !canceled;
}

/* NULL after a read error. */
static const uint8_t *chunk_at(struct snapshot_checksum *c, uint64_t at, size_t len)
{
    if (!c->shared) {
        return c->ring + at % RING;
    }
    if (c->source->map != NULL) {
        return c->source->map + at;
    }
    c->error = c->source->read(c->source, at, c->ring, len, &c->error_number);
    return c->error == 0 ? c->ring : NULL;
}

static void *run(void *arg)
{
    struct snapshot_checksum *c = arg;
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    CHECK(digest != NULL && EVP_DigestInit_ex(digest, EVP_sha256(), NULL) == 1);
    for (uint64_t at = 0; at < c->end && c->error == 0 && await_chunk(c, at); at += CHUNK) {
        size_t len = chunk_len(at, c->end);
        const uint8_t *chunk = chunk_at(c, at, len);
        CHECK(chunk == NULL || EVP_DigestUpdate(digest, chunk, len) == 1);
    }
    CHECK(EVP_DigestFinal_ex(digest, c->is, NULL) == 1);
    EVP_MD_CTX_free(digest);
    return NULL;
}

/* --- the caller --------------------------------------------------------------------------------------------------- */

/* Hands over the chunk that was just filled, and waits until the ring has space for the next one. */
static void hand_over(struct snapshot_checksum *c)
{
    pthread_mutex_lock(&c->lock);
    c->ready = c->filled;
    pthread_cond_signal(&c->changed);
    while (c->filled - c->hashed > RING - CHUNK) {
        pthread_cond_wait(&c->changed, &c->lock);
    }
    pthread_mutex_unlock(&c->lock);
}

/* Fills the ring up to offset `until`, from `data`, or from the source if that is NULL. */
static int fill(struct snapshot_checksum *c, uint64_t until, const uint8_t *data, int *error_number)
{
    while (c->filled < until) {
        uint8_t *to = c->ring + c->filled % RING;
        size_t len = chunk_len(c->filled, until);
        if (data != NULL) {
            memcpy(to, data, len);
            data += len;
        } else if (c->source->read(c->source, c->filled, to, len, error_number) != 0) {
            return ERR_IO;
        }
        c->filled += len;
        if (c->filled % CHUNK == 0 || c->filled == c->end) {
            hand_over(c);
        }
    }
    return 0;
}

static void release(struct snapshot_checksum *c)
{
    pthread_mutex_destroy(&c->lock);
    pthread_cond_destroy(&c->changed);
    free(c->ring);
    free(c);
}

struct snapshot_checksum *snapshot_checksum_begin(struct snapshot_source *source, bool shared)
{
    struct snapshot_checksum *c = mem_zalloc(sizeof *c);
    CHECK(source->size >= SNAPSHOT_CHECKSUM_BYTES);
    c->source = source;
    c->end = source->size - SNAPSHOT_CHECKSUM_BYTES;
    c->shared = shared;
    c->ring = mem_alloc(shared ? CHUNK : RING);
    c->filled = c->ready = shared ? c->end : 0;
    pthread_mutex_init(&c->lock, NULL);
    pthread_cond_init(&c->changed, NULL);
    if (thread_try_start(&c->thread, "checksum", run, c) != 0) {
        release(c);
        return NULL;
    }
    return c;
}

void snapshot_checksum_offer(struct snapshot_checksum *c, uint64_t offset, struct bytes bytes)
{
    int ignored; /* snapshot_checksum_end repeats a failed read, and reports it */
    CHECK(offset <= c->end && bytes.len <= c->end - offset);
    if (offset <= c->filled + GAP && offset + bytes.len > c->filled && fill(c, offset, NULL, &ignored) == 0) {
        fill(c, offset + bytes.len, bytes.data + (c->filled - offset), &ignored);
    }
}

void snapshot_checksum_text(const uint8_t stored[SNAPSHOT_CHECKSUM_BYTES], const uint8_t is[SNAPSHOT_CHECKSUM_BYTES],
                            char text[SNAPSHOT_CHECKSUM_TEXT])
{
    const uint8_t *sums[2] = {stored, is};
    int n = 0;
    for (unsigned i = 0; i < 2; i++) {
        n += snprintf(text + n, (size_t)(SNAPSHOT_CHECKSUM_TEXT - n), i == 0 ? "expected sha256 [" : ", got [");
        for (unsigned k = 0; k < SNAPSHOT_CHECKSUM_BYTES; k++) {
            n += snprintf(text + n, (size_t)(SNAPSHOT_CHECKSUM_TEXT - n), "%s%u", k == 0 ? "" : " ", sums[i][k]);
        }
        n += snprintf(text + n, (size_t)(SNAPSHOT_CHECKSUM_TEXT - n), "]");
    }
}

int snapshot_checksum_end(struct snapshot_checksum *c, char reason[SNAPSHOT_CHECKSUM_TEXT])
{
    uint8_t stored[SNAPSHOT_CHECKSUM_BYTES];
    int number = 0, error = fill(c, c->end, NULL, &number);
    error = error != 0 ? error : c->source->read(c->source, c->end, stored, sizeof stored, &number);
    if (error != 0) {
        snprintf(reason, SNAPSHOT_CHECKSUM_TEXT, "%s", strerror(number));
        snapshot_checksum_abandon(c);
        return error;
    }
    CHECK(pthread_join(c->thread, NULL) == 0);
    error = c->error;
    if (error != 0) {
        snprintf(reason, SNAPSHOT_CHECKSUM_TEXT, "%s", strerror(c->error_number));
    } else if (memcmp(stored, c->is, sizeof stored) != 0) {
        snapshot_checksum_text(stored, c->is, reason);
        error = ERR_CORRUPT_DATA;
    }
    release(c);
    return error;
}

void snapshot_checksum_abandon(struct snapshot_checksum *c)
{
    if (c == NULL) {
        return;
    }
    pthread_mutex_lock(&c->lock);
    c->canceled = true;
    pthread_cond_signal(&c->changed);
    pthread_mutex_unlock(&c->lock);
    CHECK(pthread_join(c->thread, NULL) == 0);
    release(c);
}
