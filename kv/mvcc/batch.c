/* Builds batches of backend changes and tracks them until they are committed. */
#include "kv/mvcc/batch.h"
#include "base/canary.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "kv/backend/backend_overlay.h"
#include "kv/kv_impl.h"
#include "kv/mvcc/view.h"
#include "kv/recovery/index_cache_load.h"

#include <stdlib.h>

#define FREE_BLOCKS 16
#define FREE_OPS 32768 /* 1 MiB of ops */

static struct batch *open_batch(struct kv *kv)
{
    return container_of(kv->batches.queue.prev, struct batch, node);
}

static struct batch *batch_new(struct kv *kv)
{
    struct batch *batch = mem_zalloc(sizeof *batch);
    batch->finished_compact = INT64_MIN;
    batch->index = kv->applied_index;
    batch->term = kv->applied_term;
    batch->revision = kv->revision;
    batch->drops = kv->batches.drops;
    list_push_back(&kv->batches.queue, &batch->node);
    return batch;
}

static void batch_destroy(struct batch *batch)
{
    list_remove(&batch->node);
    arena_free(&batch->arena);
    free(batch->ops);
    free(batch);
}

void batch_init(struct kv *kv)
{
    list_init(&kv->batches.queue);
    list_init(&kv->batches.stored);
    batch_new(kv);
}

void batch_free(struct kv *kv)
{
    list_splice(&kv->batches.queue, &kv->batches.stored);
    list_each(node, &kv->batches.queue)
    {
        batch_destroy(container_of(node, struct batch, node));
    }
}

/* The batch that takes new changes. A batch that is lent to the store thread must not change. */
static struct batch *writable_batch(struct kv *kv)
{
    struct batch *batch = open_batch(kv);
    return batch == kv->batches.out ? batch_new(kv) : batch;
}

static void add(struct batch *batch, struct backend_op op)
{
    ARRAY_MAKE_ROOM(batch->ops, batch->count, batch->capacity, 64);
    batch->ops[batch->count++] = op;
    batch->bytes += op.key.len + op.value.len;
}

static void hold(struct kv *kv, struct batch *batch, size_t bytes)
{
    batch->held += bytes;
    kv->batches.held += bytes;
}

/* Returns the memory that the record takes. */
static size_t add_row(struct batch *batch, const struct row *row)
{
    struct backend_op op = {
        .kind = BACKEND_PUT,
        .table = BACKEND_KEY,
        .key = bytes_of(row->revision_bytes, row->revision_len),
        .value = row_bytes(row),
    };
    add(batch, op);
    return sizeof *row + row->len + sizeof op;
}

static void add_to_digest(struct batch *batch, const struct row *row, const struct row_fields *fields)
{
    bool dead = row_tombstone(row);
    const struct index_change change = {.main = row->revision.main,
                                        .sub = (uint32_t)row->revision.sub,
                                        .created = dead ? 0 : fields->create_revision,
                                        .version = dead ? 0 : fields->version,
                                        .len = row->len};
    index_digest_add(&batch->digest, index_hash(fields->key), &change);
}

const struct row *batch_add_row(struct kv *kv, struct revision revision, bool tombstone,
                                const struct row_fields *fields)
{
    struct batch *batch = writable_batch(kv);
    const struct row *row = row_new(&batch->arena, revision, tombstone, fields);
    kv->index_cache.changes +=
        1 + fields->value.len / 1024; /* at startup, reading 1 KiB costs as much as indexing one change */
    add_to_digest(batch, row, fields);
    hold(kv, batch, add_row(batch, row));
    return row;
}

struct batch *batch_keep(struct kv *kv, size_t rows)
{
    struct batch *batch = writable_batch(kv);
    batch->capacity = batch->count + rows + 64;
    batch->ops = mem_realloc(batch->ops, batch->capacity * sizeof batch->ops[0]); /* growing it later is slow */
    return batch;
}

const struct row *batch_add_kept(struct kv *kv, struct batch *batch, struct revision revision, struct bytes key)
{
    CHECK(batch == kv->bulk_delete.batch && batch != kv->batches.out, "a tombstone is added to the wrong batch");
    const struct row_fields fields = {.key = key};
    const struct row *row = row_new(&batch->arena, revision, true, &fields);
    kv->index_cache.changes++;
    add_to_digest(batch, row, &fields);
    size_t bytes = add_row(batch, row);
    batch->bulk_bytes += bytes;
    kv->batches.bulk_bytes += bytes;
    return row;
}

static void change(struct kv *kv, enum backend_kind kind, enum backend_table table, struct bytes key,
                   struct bytes value)
{
    struct batch *batch = writable_batch(kv);
    struct backend_op op = {
        .kind = (uint8_t)kind,
        .table = (uint8_t)table,
        .key = arena_copy(&batch->arena, key),
        .value = arena_copy(&batch->arena, value),
    };
    add(batch, op);
    hold(kv, batch, key.len + value.len + sizeof op);
}

void batch_put(struct kv *kv, enum backend_table table, struct bytes key, struct bytes value)
{
    change(kv, BACKEND_PUT, table, key, value);
}

void batch_delete(struct kv *kv, enum backend_table table, struct bytes key)
{
    change(kv, BACKEND_DELETE, table, key, (struct bytes){0});
}

static void set_drops(struct kv *kv, const struct compaction_progress *drops)
{
    kv->batches.drops = open_batch(kv)->drops = *drops;
}

/* A compaction that resumes after a restart repeats earlier deletes, so the recorded position must not move back. */
static void record_compaction_progress(struct kv *kv, struct revision revision)
{
    struct revision before = kv->batches.drops.deleted;
    set_drops(kv, &(struct compaction_progress){.revision = kv->compactions.queue[0].revision,
                                                .deleted = revision_compare(revision, before) > 0 ? revision : before,
                                                .digest = kv->compactions.dropped});
}

static size_t rows_between(struct revision from, struct revision to)
{
    int64_t rows = to.main == from.main ? to.sub - from.sub : to.main - from.main;
    return rows >= 0 && rows < BATCH_PAGE_ROWS ? (size_t)rows : BATCH_PAGE_ROWS;
}

void batch_delete_revision(struct kv *kv, const struct drop *drop)
{
    CHECK(kv->compactions.count > 0 && drop->main <= kv->compactions.queue[0].revision,
          "revision %lld is deleted but not compacted", (long long)drop->main);
    const struct revision revision = drop_revision(drop);
    uint8_t key[ROW_REVISION_MAX];
    size_t len = row_revision_put(key, revision, drop->tombstone);
    batch_delete(kv, BACKEND_KEY, bytes_of(key, len));
    struct batch *batch = open_batch(kv);
    batch->passed += drop->large ? BATCH_PAGE_ROWS : rows_between(batch->deleted, revision);
    batch->deleted = revision;
    record_compaction_progress(kv, revision);
}

size_t batch_closed_with_deletes(const struct kv *kv)
{
    size_t count = 0;
    for (struct list *node = kv->batches.queue.next; node != kv->batches.queue.prev; node = node->next) {
        count += container_of(node, struct batch, node)->deleted.main != 0;
    }
    return count;
}

void batch_finished_compact(struct kv *kv, int64_t revision, const struct index_digest *dropped)
{
    uint8_t value[ROW_REVISION_MAX];
    size_t len = row_revision_put(value, (struct revision){revision, 0}, false);
    batch_put(kv, BACKEND_META, bytes_str("finishedCompactRev"), bytes_of(value, len));
    open_batch(kv)->finished_compact = revision;
    set_drops(kv, &(struct compaction_progress){0});
    index_digest_part(&open_batch(kv)->digest, dropped);
}

/* A commit frees as many pages as it changes, and free pages count against the quota. So a small quota gets small batches. */
static size_t most_pages(const struct kv *kv)
{
    enum { QUOTA_PARTS = 64, PAGE_BYTES = 4096, FEWEST = BATCH_PAGES / 8 };
    const int64_t pages = kv->config.quota_bytes / QUOTA_PARTS / PAGE_BYTES;
    if (kv->config.quota_bytes <= 0 || pages > BATCH_PAGES) {
        return BATCH_PAGES;
    }
    return pages < FEWEST ? FEWEST : (size_t)pages;
}

void batch_entry_end(struct kv *kv, struct bytes data)
{
    CHECK(!kv->applying && !kv_write_dirty(kv), "a batch ends in the middle of an entry");
    struct batch *batch = writable_batch(kv);
    if (data.len > 0) {
        batch->mark = kv_entry_mark(kv->applied_index, data);
    }
    batch->index = kv->applied_index;
    batch->term = kv->applied_term;
    batch->revision = kv->revision;
    if (batch->bytes >= BATCH_BYTES || batch->count >= BATCH_OPS || batch->passed >= most_pages(kv) * BATCH_PAGE_ROWS ||
        batch == kv->bulk_delete.batch) {
        batch_new(kv);
    }
}

size_t kv_pending_bytes(const struct kv *kv)
{
    return kv->batches.held;
}

size_t kv_pending_delete_pages(const struct kv *kv)
{
    size_t rows = 0;
    for (struct list *node = kv->batches.queue.next; node != &kv->batches.queue; node = node->next) {
        rows += container_of(node, struct batch, node)->passed;
    }
    return rows / BATCH_PAGE_ROWS;
}

static bool batch_empty(const struct kv *kv, const struct batch *batch)
{
    return batch->count == 0 && batch->index <= kv->stored_index;
}

bool kv_batch_wanted(const struct kv *kv)
{
    const struct batch *batch = list_first(&kv->batches.queue, struct batch, node);
    bool open = batch->node.next == &kv->batches.queue;
    return kv->batches.out == NULL && !batch_empty(kv, batch) && !(open && kv->applying) &&
           batch != kv->bulk_delete.batch;
}

static void add_mark(struct kv *kv, struct batch *batch)
{
    if (batch->mark.index != 0) {
        uint8_t *value = arena_alloc(&batch->arena, KV_ENTRY_MARK_SIZE);
        add(batch, kv_entry_mark_row(batch->mark, value));
        hold(kv, batch, KV_ENTRY_MARK_SIZE);
        batch->mark.index = 0; /* do not add it again in a retry after a full disk */
    }
}

static void add_digest_record(struct kv *kv, struct batch *batch)
{
    struct index_digest digest = kv->stored_digest;
    index_digest_join(&digest, &batch->digest);
    if (batch->digest_record == NULL) {
        batch->digest_record = arena_alloc(&batch->arena, INDEX_DIGEST_ROW_SIZE);
        add(batch, index_digest_row(batch->index, &digest, &batch->drops, batch->digest_record));
        hold(kv, batch, INDEX_DIGEST_ROW_SIZE);
    }
    index_digest_row(batch->index, &digest, &batch->drops, batch->digest_record);
}

bool kv_batch_full(const struct kv *kv)
{
    return kv_batch_wanted(kv) && kv->batches.queue.next != kv->batches.queue.prev;
}

static struct backend_batch for_backend(const struct batch *batch)
{
    return (struct backend_batch){
        .ops = batch->ops,
        .count = batch->count,
        .index = CANARY(INDEX_OF_32_BITS) ? (uint32_t)batch->index : batch->index,
        .term = batch->term,
        .bytes = batch->bytes,
    };
}

bool kv_batch_close(struct kv *kv, struct backend_batch *out)
{
    if (!kv_batch_wanted(kv)) {
        return false;
    }
    struct batch *batch = list_first(&kv->batches.queue, struct batch, node);
    CHECK(kv->stored_index <= batch->index && batch->index <= kv->applied_index,
          "a batch ends at entry %llu, outside the applied but uncommitted entries", (unsigned long long)batch->index);
    add_mark(kv, batch);
    add_digest_record(kv, batch);
    kv->batches.out = batch;
    *out = for_backend(batch);
    return true;
}

struct backend_overlay *kv_unstored(const struct kv *kv)
{
    if (kv->applying || kv_bulk_deleting(kv)) {
        return NULL;
    }
    struct backend_overlay *overlay = backend_overlay_new();
    for (struct list *node = kv->batches.queue.next; node != &kv->batches.queue; node = node->next) {
        const struct backend_batch batch = for_backend(container_of(node, struct batch, node));
        backend_overlay_add(overlay, &batch);
    }
    return overlay;
}

void kv_batch_done(struct kv *kv, int error)
{
    struct batch *batch = kv->batches.out;
    CHECK(batch != NULL, "no batch is being committed");
    CHECK(error == 0 || error == ERR_DISK_FULL, "%s", error_name(error));
    CHECK(batch == list_first(&kv->batches.queue, struct batch, node), "a batch was committed before an older one");
    kv->batches.out = NULL;
    if (error != 0) {
        return;
    }
    kv->stored_index = batch->index;
    kv->stored_term = batch->term;
    index_digest_join(&kv->stored_digest, &batch->digest);
    pending_drop(&kv->pending, batch->revision);
    if (batch->finished_compact != INT64_MIN) {
        kv->compactions.finished_stored = batch->finished_compact;
    }
    kv->batches.held -= batch->held;
    kv->batches.bulk_bytes -= batch->bulk_bytes;
    list_remove(&batch->node);
    list_push_back(&kv->batches.stored, &batch->node);
    if (list_empty(&kv->batches.queue)) {
        batch_new(kv);
    }
}

/* A bulk delete's array of ops is large too, so it is freed in steps, from its end. */
static bool shorten_ops(struct batch *batch)
{
    if (batch->capacity <= FREE_OPS) {
        return false;
    }
    batch->capacity -= FREE_OPS;
    batch->ops = mem_realloc(batch->ops, batch->capacity * sizeof batch->ops[0]);
    return true;
}

/* Works in steps, because freeing 16 MiB takes a millisecond or two. */
bool kv_free_committed(struct kv *kv)
{
    bool more = pending_tidy(&kv->pending);
    if (list_empty(&kv->batches.stored)) {
        return more;
    }
    struct batch *batch = list_first(&kv->batches.stored, struct batch, node);
    if (!arena_free_some(&batch->arena, FREE_BLOCKS) && !shorten_ops(batch)) {
        batch_destroy(batch);
    }
    return more || !list_empty(&kv->batches.stored);
}
