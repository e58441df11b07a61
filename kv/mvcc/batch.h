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

/* A batch is closed after the entry that makes it reach one of these limits. */
#define BATCH_BYTES (16u << 20)
#define BATCH_OPS 20000
/* Each page that loses a record is rewritten, and LMDB keeps as much memory as its largest commit needed. */
#define BATCH_PAGES 2000
#define BATCH_PAGE_ROWS 16 /* assumed number of records per page */

struct kv;

struct batch {
    struct list node;
    struct backend_op *ops;
    size_t count, capacity;
    size_t bytes;                     /* of ops' keys and values */
    size_t held;                      /* memory that its commit releases (kv_pending_bytes) */
    size_t bulk_bytes;                /* the same for a bulk delete's records */
    size_t passed;                    /* estimated pages that its deletes touch, times BATCH_PAGE_ROWS */
    struct revision deleted;          /* the last record that it deletes for a compaction */
    struct arena arena;               /* holds records, and the keys and values of other ops */
    uint64_t index, term;             /* of the last entry in it */
    int64_t revision;                 /* current revision after it */
    int64_t finished_compact;         /* finishedCompactRev that it stores; INT64_MIN = none */
    struct kv_entry_mark mark;        /* identifies its last entry that has data */
    struct index_digest digest;       /* its change to the backend's digest (kv/recovery/index_cache_load.h) */
    struct compaction_progress drops; /* the compaction's progress after this batch */
    uint8_t *digest_record;           /* NULL until first lent out; reused in a retry after a full disk */
};

struct batches {
    struct list queue;  /* of struct batch; the last one is open for changes */
    struct batch *out;  /* lent to the store thread: the first of the queue */
    struct list stored; /* committed; kv_free_committed frees them in slices */
    size_t held, bulk_bytes;
    struct compaction_progress drops; /* the running compaction's progress, as of the newest batch */
};

void batch_init(struct kv *kv);
void batch_free(struct kv *kv);
/* Encodes a record and adds it to the open batch. It stays valid until the batch is committed. */
const struct row *batch_add_row(struct kv *kv, struct revision revision, bool tombstone,
                                const struct row_fields *fields);
/* Reserves the open batch for the records of a bulk delete, which batch_add_kept adds over time. For all other changes,
 * the batch closes after the current entry. */
struct batch *batch_keep(struct kv *kv, size_t rows);
const struct row *batch_add_kept(struct kv *kv, struct batch *batch, struct revision revision, struct bytes key);
/* key and value are copied. */
void batch_put(struct kv *kv, enum backend_table table, struct bytes key, struct bytes value);
void batch_delete(struct kv *kv, enum backend_table table, struct bytes key);
/* Deletes a compacted record. Call it in revision order. */
void batch_delete_revision(struct kv *kv, const struct drop *drop);
/* The number of uncommitted batches, other than the open one, that hold deletes of a compaction. */
size_t batch_closed_with_deletes(const struct kv *kv);
/* Ends the compaction at this revision: stores finishedCompactRev, and subtracts the dropped changes from the
 * digest. */
void batch_finished_compact(struct kv *kv, int64_t revision, const struct index_digest *dropped);
/* Marks an entry boundary: committing the open batch now brings the backend to the applied index. */
void batch_entry_end(struct kv *kv, struct bytes data);

#endif
