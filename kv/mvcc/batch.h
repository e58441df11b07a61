/* Batches of changes for the backend. Changes are collected in log order, and a batch always ends at an entry
 * boundary. */
#ifndef KV_MVCC_BATCH_H
#define KV_MVCC_BATCH_H

#include "base/arena.h"
#include "base/containers/list.h"
#include "kv/backend/backend.h"
#include "kv/mvcc/compact_deletes.h"
#include "kv/mvcc/row.h"
#include "kv/recovery/backend_meta.h"
#include "kv/recovery/index_cache_load.h"

/* A batch closes by itself at the end of the entry that made it reach one of these. */
#define BATCH_BYTES (16u << 20)
#define BATCH_OPS 20000
/* Pages that lose rows: each is written anew, and the store keeps as much memory as its largest commit took. */
#define BATCH_PAGES 2000
#define BATCH_PAGE_ROWS 16 /* so many rows are taken for a page */

struct kv;

struct batch {
    struct list node;
    struct backend_op *ops;
    size_t count, capacity;
    size_t bytes;                     /* of ops' keys and values */
    size_t held;                      /* memory that goes when it is done: kv_pending_bytes */
    size_t bulk_bytes;                /* the same, of a purge's rows */
    size_t passed;                    /* pages that its deletes touch, times BATCH_PAGE_ROWS */
    struct revision deleted;          /* the last one */
    struct arena arena;               /* rows, and the keys and values of other ops */
    uint64_t index, term;             /* of the last entry in it */
    int64_t revision;                 /* current revision after it */
    int64_t finished_compact;         /* finishedCompactRev that it stores; INT64_MIN = none */
    struct kv_entry_mark mark;        /* of the last entry in it that has data */
    struct index_digest digest;       /* what it adds to that of the store's rows (kv/recovery/index_cache_load.h) */
    struct compaction_progress drops; /* behind it */
    uint8_t *digest_record;           /* once it was closed, and given back by a full disk */
};

struct batches {
    struct list queue;  /* of struct batch; the last is open for more */
    struct batch *out;  /* lent to the store thread: the first of the queue */
    struct list stored; /* done; their memory goes in slices: kv_free_committed */
    size_t held, bulk_bytes;
    struct compaction_progress drops; /* of the compaction that deletes, as the newest batch has it */
};

void batch_init(struct kv *kv);
void batch_free(struct kv *kv);
/* Makes a row in the batch's memory: it is there until the batch is done. */
const struct row *batch_add_row(struct kv *kv, struct revision revision, bool tombstone,
                                const struct row_fields *fields);
/* The open batch, for a purge of so many rows: it takes them until the purge is over, and is closed for everything else
 * behind the entry that is being applied. */
struct batch *batch_keep(struct kv *kv, size_t rows);
const struct row *batch_add_kept(struct kv *kv, struct batch *batch, struct revision revision, struct bytes key);
/* key and value are copied. */
void batch_put(struct kv *kv, enum backend_table table, struct bytes key, struct bytes value);
void batch_delete(struct kv *kv, enum backend_table table, struct bytes key);
/* In order of revision. */
void batch_delete_revision(struct kv *kv, const struct drop *drop);
/* The number of uncommitted batches, other than the open one, that hold deletes of a compaction. */
size_t batch_closed_with_deletes(const struct kv *kv);
/* The compaction at this revision is over, and dropped these changes: stores finishedCompactRev and remembers when that is
 * durable. */
void batch_finished_compact(struct kv *kv, int64_t revision, const struct index_digest *dropped);
/* An entry is over: the open batch now brings the store to it. */
void batch_entry_end(struct kv *kv, struct bytes data);

#endif
