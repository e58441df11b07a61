/* Splits the loading at startup between two threads. One verifies records, while they are in its CPU cache, and
 * passes short summaries to the other. They travel in batches, so that one lock covers many records. */
#include "kv/backend/lmdb/backend_lmdb_rows.h"
#include "base/check.h"
#include "base/os/thread.h"

#include <pthread.h>
#include <stdlib.h>

enum { PACK_ROWS = 1024, PACKS = 16 };

struct pack {
    size_t count;
    uint8_t *notes;
};

struct lmdb_rows {
    int (*work)(void *arg, struct lmdb_rows *rows);
    void *work_arg;
    const struct backend_rows *to;
    int result;
    pthread_mutex_t lock; /* protects given, taken and over; a pack belongs to one thread at a time */
    pthread_cond_t changed;
    size_t given, taken; /* total packs produced and consumed */
    bool over;
    struct pack packs[PACKS];
};

/* --- the producer ------------------------------------------------------------------------------------------------- */

/* Hands over the current pack, and waits until the next one is free. */
static void give_pack(struct lmdb_rows *r)
{
    pthread_mutex_lock(&r->lock);
    r->given++;
    pthread_cond_signal(&r->changed);
    while (r->given - r->taken == PACKS) {
        pthread_cond_wait(&r->changed, &r->lock);
    }
    pthread_mutex_unlock(&r->lock);
}

void lmdb_rows_give(struct lmdb_rows *r, struct bytes key, struct bytes value)
{
    struct pack *pack = &r->packs[r->given % PACKS]; /* only this thread changes `given` */
    pack->count += r->to->look(r->to->arg, key, value, pack->notes + pack->count * r->to->note_bytes);
    if (pack->count == PACK_ROWS) {
        give_pack(r);
    }
}

static void *run(void *arg)
{
    struct lmdb_rows *r = arg;
    r->result = r->work(r->work_arg, r);
    pthread_mutex_lock(&r->lock);
    r->given += r->packs[r->given % PACKS].count > 0;
    r->over = true;
    pthread_cond_signal(&r->changed);
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

/* --- the consumer ------------------------------------------------------------------------------------------------- */

/* NULL after the last pack. */
static struct pack *next_pack(struct lmdb_rows *r)
{
    pthread_mutex_lock(&r->lock);
    while (r->taken == r->given && !r->over) {
        pthread_cond_wait(&r->changed, &r->lock);
    }
    struct pack *pack = r->taken == r->given ? NULL : &r->packs[r->taken % PACKS];
    pthread_mutex_unlock(&r->lock);
    return pack;
}

static void pack_taken(struct lmdb_rows *r, struct pack *pack)
{
    pthread_mutex_lock(&r->lock);
    pack->count = 0;
    r->taken++;
    pthread_cond_signal(&r->changed);
    pthread_mutex_unlock(&r->lock);
}

static void take_all(struct lmdb_rows *r)
{
    for (struct pack *pack; (pack = next_pack(r)) != NULL;) {
        r->to->take(r->to->arg, pack->notes, pack->count);
        pack_taken(r, pack);
    }
}

int lmdb_rows_run(int (*work)(void *arg, struct lmdb_rows *rows), void *work_arg, const struct backend_rows *to)
{
    struct lmdb_rows *r = mem_zalloc(sizeof *r);
    uint8_t *notes = mem_alloc(PACKS * PACK_ROWS * to->note_bytes);
    pthread_t thread;
    r->work = work;
    r->work_arg = work_arg;
    r->to = to;
    for (size_t i = 0; i < PACKS; i++) {
        r->packs[i].notes = notes + i * PACK_ROWS * to->note_bytes;
    }
    pthread_mutex_init(&r->lock, NULL);
    pthread_cond_init(&r->changed, NULL);
    thread_start(&thread, "store-verify", run, r);
    take_all(r);
    pthread_join(thread, NULL);
    int result = r->result;
    pthread_cond_destroy(&r->changed);
    pthread_mutex_destroy(&r->lock);
    free(notes);
    free(r);
    return result;
}
