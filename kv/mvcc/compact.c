/* Physical compaction. The index decides which records to delete, without reading the backend or keys that have no
 * old revisions. Records are deleted in revision order, and batches keep that order. So a crash never removes a
 * tombstone before the revisions that it hides, and a restarted compaction gives the same result. */
#include "base/check.h"
#include "base/containers/array.h"
#include "base/failpoint.h"
#include "kv/kv_impl.h"

#include <stdlib.h>

/* Deletes pause while more than this many bytes wait to be committed. */
#define PENDING_BYTES (32u << 20)
/* A repack reads all records, possibly from disk. It is worth REPACK_READS reads per deleted record, plus
 * REPACK_FEW_ROWS. */
#define REPACK_READS 16
#define REPACK_FEW_ROWS 16384

void compact_init(struct kv *kv)
{
    kv->compactions = (struct compactions){.finished = INT64_MIN, .finished_stored = INT64_MIN};
}

void compact_free(struct kv *kv)
{
    free(kv->compactions.queue);
    compact_deletes_free(&kv->compactions.drops);
    stretches_free(&kv->compactions.stretches);
}

static void push(struct kv *kv, const struct compaction *compaction)
{
    struct compactions *c = &kv->compactions;
    ARRAY_MAKE_ROOM(c->queue, c->count, c->capacity, 4);
    c->queue[c->count++] = *compaction;
}

int compact_apply(struct kv *kv, int64_t revision, uint64_t index)
{
    if (revision <= kv->compact_revision) {
        return ERR_COMPACTED;
    }
    if (revision > kv->revision) {
        return ERR_FUTURE_REV;
    }
    struct compaction compaction = {
        .revision = revision,
        .previous = kv->compact_revision,
        .index = index,
        .hash_wanted = kv->compactions.count == 0,
    };
    uint8_t value[ROW_REVISION_MAX];
    size_t len = row_revision_put(value, (struct revision){revision, 0}, false);
    batch_put(kv, BACKEND_META, bytes_str("scheduledCompactRev"), bytes_of(value, len));
    kv->compact_revision = revision;
    push(kv, &compaction);
    return 0;
}

void compact_resume(struct kv *kv, int64_t revision, int64_t finished)
{
    struct compaction compaction = {.revision = revision, .previous = finished < -1 ? -1 : finished};
    push(kv, &compaction);
}

void compact_go_on(struct kv *kv, struct interrupted_compaction *begun, int64_t finished)
{
    struct compactions *c = &kv->compactions;
    compact_resume(kv, begun->from.revision, finished);
    c->phase = COMPACTION_HASH;
    c->drops = begun->drops;
    c->dropped = begun->from.digest;
    kv->batches.drops = begun->from;
    begun->drops = (struct compact_deletes){0};
}

/* Does anything still read the records that a compaction at this revision removes? */
static bool rows_are_needed(struct kv *kv, int64_t revision)
{
    return kv_oldest_pin(kv) < revision || (kv_bulk_deleting(kv) && kv->bulk_delete.main <= revision) ||
           kv->index_cache.open || (kv->config.watch != NULL && watch_holds_compaction(kv->config.watch, revision));
}

enum kv_compact_state kv_compact_state(struct kv *kv)
{
    const struct compactions *c = &kv->compactions;
    if (c->count == 0) {
        return KV_COMPACT_IDLE;
    }
    if (c->phase == COMPACTION_HASH) {
        return KV_COMPACT_HASH;
    }
    bool held =
        c->phase == COMPACTION_MARK ? rows_are_needed(kv, c->queue[0].revision) : kv_pending_bytes(kv) > PENDING_BYTES;
    return held || kv->applying ? KV_COMPACT_WAIT : KV_COMPACT_RUN;
}

/* Two batches are enough: one is being committed, and the next one is ready. */
bool kv_compact_backlogged(const struct kv *kv)
{
    return kv->compactions.phase == COMPACTION_DELETE && batch_closed_with_deletes(kv) >= 2;
}

bool kv_compact_deleting_last(const struct kv *kv)
{
    return kv->compactions.phase == COMPACTION_DELETE && kv->compactions.count == 1;
}

uint64_t kv_compact_index(const struct kv *kv)
{
    return kv->compactions.count == 0 ? 0 : kv->compactions.queue[0].index;
}

void compact_hash_begin(struct kv *kv, struct compact_hash_job *job)
{
    struct compactions *c = &kv->compactions;
    CHECK(c->count > 0 && c->phase == COMPACTION_HASH, "no hash is asked for");
    *job = (struct compact_hash_job){
        .revision = c->queue[0].revision,
        .previous = c->queue[0].previous,
        .wanted = c->queue[0].hash_wanted,
        .drops = &c->drops,
        .stretches = &c->stretches,
    };
}

void kv_compact_hashed(struct kv *kv, bool ok, uint32_t hash)
{
    struct compactions *c = &kv->compactions;
    CHECK(c->count > 0 && c->phase == COMPACTION_HASH, "no hash was asked for");
    c->phase = COMPACTION_DELETE;
    c->hash_ok = ok;
    c->hash = hash;
}

bool kv_compact_stored(const struct kv *kv)
{
    const struct compactions *c = &kv->compactions;
    return c->count == 0 && c->finished_stored == c->finished;
}

bool kv_compact_finished(const struct kv *kv, int64_t revision)
{
    return kv->compactions.finished_stored >= revision;
}

uint64_t kv_compact_rows(const struct kv *kv)
{
    return kv->compactions.finished_rows;
}

bool kv_repack_wanted(struct kv *kv)
{
    struct compactions *c = &kv->compactions;
    bool wanted = c->gone_rows > 0 && index_revisions(kv->index) <= REPACK_FEW_ROWS + c->gone_rows * REPACK_READS;
    c->gone_rows = wanted ? 0 : c->gone_rows;
    return wanted;
}

/* --- running ------------------------------------------------------------------------------------------------------ */

static void collect(void *arg, const struct index_key *key, const struct index_change *change)
{
    struct kv *kv = arg;
    index_cache_writer_dropped(kv, key, change);
    index_digest_add(&kv->compactions.dropped, index_hash(index_key_bytes(key)), change);
    const struct drop drop = drop_of(change);
    compact_deletes_add(&kv->compactions.drops, &drop);
}

static void keep_hash(struct compactions *c, const struct compaction *done)
{
    if (!c->hash_ok || !done->hash_wanted) {
        return;
    }
    if (c->hash_count == COMPACT_HASHES) {
        memmove(&c->hashes[0], &c->hashes[1], (COMPACT_HASHES - 1) * sizeof c->hashes[0]);
        c->hash_count--;
    }
    c->hashes[c->hash_count++] = (struct compact_hash){.revision = done->revision,
                                                       .compact_revision = done->previous,
                                                       .hash = c->hash,
                                                       .bare = c->stretches.count == 0};
}

static void finish(struct kv *kv)
{
    struct compactions *c = &kv->compactions;
    struct compaction done = c->queue[0];
    keep_hash(c, &done);
    batch_finished_compact(kv, done.revision, &c->dropped);
    c->dropped = (struct index_digest){0};
    c->finished = done.revision;
    c->finished_rows = c->drops.end;
    c->gone_rows += c->drops.end;
    compact_deletes_free(&c->drops);
    c->phase = COMPACTION_MARK;
    c->count--;
    memmove(&c->queue[0], &c->queue[1], c->count * sizeof c->queue[0]);
}

static void delete_some(struct kv *kv, size_t budget)
{
    struct compact_deletes *drops = &kv->compactions.drops;
    CHECK(kv_oldest_pin(kv) >= kv->compactions.queue[0].revision, "a compaction deletes what an open read needs");
    if (drops->first == 0 && !kv->compactions.hash_ok) {
        compact_deletes_sort(drops); /* the hash job, which normally sorts them, may not have run */
    }
    for (; compact_deletes_count(drops) > 0 && budget > 0; budget--) {
        batch_delete_revision(kv, compact_deletes_at(drops, drops->first));
        compact_deletes_shift(drops);
    }
    if (compact_deletes_count(drops) == 0) {
        FAILPOINT(compactBeforeSetFinishedCompact);
        finish(kv);
        FAILPOINT(compactAfterSetFinishedCompact);
    }
    batch_entry_end(kv, (struct bytes){0}); /* lets the batch close when it is full */
}

int kv_compact_step(struct kv *kv, size_t budget)
{
    struct compactions *c = &kv->compactions;
    if (kv_compact_state(kv) != KV_COMPACT_RUN) {
        return KV_DONE;
    }
    if (c->phase == COMPACTION_DELETE) {
        delete_some(kv, budget);
    } else if (index_compact(kv->index, c->queue[0].revision, &budget, collect, kv)) {
        c->phase = COMPACTION_HASH;
    }
    enum kv_compact_state now = kv_compact_state(kv);
    return now == KV_COMPACT_RUN || now == KV_COMPACT_HASH ? KV_MORE : KV_DONE;
}
