/* Invariants between the parts of the state machine, which hold whenever no step is running (kv_check in kv/kv.h). */
#include "base/check.h"
#include "kv/kv_impl.h"

/* Pending records are consecutive within each revision. A bulk delete fills in its records while later revisions are
 * added, so only its first `sub` records exist. */
static void check_pending_rows(const struct kv *kv)
{
    const struct pending *p = &kv->pending;
    for (int64_t main = p->first_main; main < p->first_main + (int64_t)p->main_count; main++) {
        uint64_t first = pending_seek(p, (struct revision){main, 0});
        uint64_t end = main == kv->bulk_delete.main ? first + (uint64_t)kv->bulk_delete.sub
                                                    : pending_seek(p, (struct revision){main + 1, 0});
        for (uint64_t at = first; at < end; at++) {
            struct revision revision = pending_row(p, at)->revision;
            CHECK(revision.main == main && revision.sub == (int64_t)(at - first),
                  "found record %lld/%lld, expected %lld/%llu", (long long)revision.main, (long long)revision.sub,
                  (long long)main, (unsigned long long)(at - first));
        }
    }
}

static void check_pending(const struct kv *kv)
{
    const struct pending *p = &kv->pending;
    CHECK(p->main_count <= p->end - p->first && (p->main_count == 0) == (p->first == p->end));
    CHECK(p->end - p->first <= (p->rows == NULL ? 0 : p->mask + 1));
    CHECK(p->main_count == 0 || p->first_main + (int64_t)p->main_count - 1 == kv_write_revision(kv),
          "the last pending record has revision %lld, but the newest revision is %lld",
          (long long)(p->first_main + (int64_t)p->main_count - 1), (long long)kv_write_revision(kv));
}

static void check_batches(const struct kv *kv)
{
    const struct batches *b = &kv->batches;
    CHECK(!list_empty(&b->queue), "there is no batch for the next change");
    CHECK(b->out == NULL || b->out == list_first(&b->queue, struct batch, node),
          "a batch is stored before an older one");
    CHECK(kv->stored_index <= kv->applied_index && kv->stored_term <= kv->applied_term);
}

/* The byte counts equal the sums over the batches, and no batch ends before the previous one. */
static void check_batch_queue(const struct kv *kv)
{
    size_t held = 0, bulk_bytes = 0;
    uint64_t index = kv->stored_index;
    int64_t revision = 0;
    list_each(node, &kv->batches.queue)
    {
        const struct batch *batch = container_of(node, struct batch, node);
        CHECK(batch->count <= batch->capacity);
        CHECK(batch->index >= index && batch->revision >= revision,
              "a batch ends at entry %llu, the one before at %llu", (unsigned long long)batch->index,
              (unsigned long long)index);
        index = batch->index;
        revision = batch->revision;
        held += batch->held;
        bulk_bytes += batch->bulk_bytes;
    }
    CHECK(held == kv->batches.held && bulk_bytes == kv->batches.bulk_bytes, "batches hold %zu bytes, %zu were counted",
          held, kv->batches.held);
    CHECK(index <= kv->applied_index && revision <= kv->revision);
}

static void check_compactions(const struct kv *kv)
{
    const struct compactions *c = &kv->compactions;
    CHECK(kv->compact_revision <= kv->revision && c->finished <= kv->compact_revision);
    CHECK(c->finished_stored <= c->finished);
    CHECK(c->count <= c->capacity && (c->count > 0 || c->phase == COMPACTION_MARK));
    for (size_t i = 0; i < c->count; i++) {
        int64_t next = i + 1 < c->count ? c->queue[i + 1].previous : kv->compact_revision;
        CHECK(c->queue[i].previous < c->queue[i].revision && c->queue[i].revision == next,
              "a compaction at %lld is followed by one that starts at %lld", (long long)c->queue[i].revision,
              (long long)next);
    }
}

static void check_bulk_delete(const struct kv *kv)
{
    const struct bulk_delete *p = &kv->bulk_delete;
    CHECK((p->main == 0) == (p->batch == NULL), "a bulk delete and its batch must exist together");
    CHECK(p->main == 0 || (p->main <= kv->revision && p->sub <= p->keys));
}

/* The digest of the backend plus its batches equals the digest of the index plus the changes that the running
 * compaction has removed from it. */
static void check_digest(const struct kv *kv)
{
    struct index_digest stored = kv->stored_digest, now = index_digest(kv->index);
    list_each(node, &kv->batches.queue)
    {
        index_digest_join(&stored, &container_of(node, struct batch, node)->digest);
    }
    index_digest_join(&now, &kv->compactions.dropped);
    CHECK(index_digest_same(&stored, &now), "the digest of the backend counts %llu changes, the index has %llu",
          (unsigned long long)stored.changes, (unsigned long long)now.changes);
}

static void check_pins(const struct kv *kv)
{
    int64_t before = INT64_MIN;
    list_each(node, &kv->pins)
    {
        int64_t revision = container_of(node, struct kv_pin, node)->revision;
        CHECK(before <= revision, "the pin at %lld is listed after the one at %lld", (long long)revision,
              (long long)before);
        before = revision;
    }
}

void kv_check(const struct kv *kv, bool whole)
{
    CHECK(kv->applying || !kv_write_dirty(kv), "a transaction is open between two entries");
    check_pending(kv);
    check_batches(kv);
    check_compactions(kv);
    check_bulk_delete(kv);
    index_check(kv->index, whole);
    lease_check(kv->leases, whole);
    if (whole) {
        check_pending_rows(kv);
        check_batch_queue(kv);
        check_pins(kv);
        check_digest(kv);
    }
}
