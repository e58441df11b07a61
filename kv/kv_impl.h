/* The fields of `struct kv` (kv/kv.h), private to kv/. Single-threaded. */
#ifndef KV_KV_IMPL_H
#define KV_KV_IMPL_H

#include "base/budget.h"
#include "kv/auth/auth.h"
#include "kv/cluster/alarm.h"
#include "kv/cluster/inherited_alarms.h"
#include "kv/cluster/lineage.h"
#include "kv/cluster/members.h"
#include "kv/cluster/provenance.h"
#include "kv/cluster/version.h"
#include "kv/index/index.h"
#include "kv/kv.h"
#include "kv/mvcc/batch.h"
#include "kv/mvcc/bulk_delete.h"
#include "kv/mvcc/compact.h"
#include "kv/mvcc/pending.h"
#include "kv/recovery/index_cache_write.h"
#include "kv/usage/quota.h"

/* The write transaction of the entry being applied. Its changes get the revision `main`, with sub 0, 1, 2 … They enter
 * the index and the pending records at once, but readers see them only when kv->revision advances at the transaction's
 * end. */
struct kv_write {
    int64_t main; /* kv->revision + 1 */
    int64_t sub;  /* changes so far */
};

/* What unsynced watchers need from the disk (kv/mvcc/history.c). */
enum history_need { HISTORY_NOTHING, HISTORY_ROWS, HISTORY_PREVIOUS };

struct cold_history {
    enum history_need wanted;  /* not prefetched yet */
    struct revision revision;  /* of the first wanted record */
    enum history_need fetched; /* prefetched but not read yet */
};

struct kv {
    struct kv_config config;
    uint64_t peer_quota_bytes; /* these two are from kv_set_peer_quota */
    bool quota_suspended;
    struct backend *backend;
    struct index *index;
    struct lease_table *leases;
    struct members members;
    struct members replacements; /* unfinished ones; see kv/cluster/replacements.h */
    enum kv_provenance provenance;
    struct alarms alarms;
    struct alarms inherited_alarms;
    uint64_t alarm_source; /* the member whose files were restored; 0 = unknown, as for a snapshot */
    struct versions versions;
    struct auth auth;
    struct kv_lineage lineage;
    bool lineage_disputed; /* see kv_lineage_disputed */
    bool history_wanted;   /* see kv_history_wanted */

    int64_t revision;         /* current: of the last finished write transaction */
    int64_t compact_revision; /* -1 = never compacted */
    int64_t loaded_revision;  /* when the index was loaded; it knows nothing of earlier leases */
    uint64_t applied_index, applied_term;
    uint64_t members_since; /* as in kv_stats */
    uint64_t stored_index, stored_term;
    struct index_digest stored_digest; /* of the committed records, less those of finished compactions */

    struct kv_write write;
    bool applying;    /* an entry is between begin and done */
    bool client_read; /* a client's read is running, so a corrupt record fails only that read */

    struct pending pending;
    struct batches batches;
    struct list pins;  /* of struct kv_pin, ascending revision */
    size_t kept_bytes; /* memory that open ranges use for copies of partly sent records and of values to sort */
    struct cold_history history;
    struct compactions compactions;
    struct bulk_delete bulk_delete;
    struct index_cache_writer index_cache;
    struct quotas quotas;
    struct timeline timeline;
    struct kv_counts counts;
};

/* lineage.c. 0 or ERR_CORRUPT_DATA. */
/* Call it before the entry's member attributes are applied. */
void lineage_apply(struct kv *kv, const Kedgepb__Lineage *message, uint64_t member_id, uint64_t index);
void lineage_member_removed(struct kv *kv);

/* provenance.c and members.c. 0 or ERR_CORRUPT_DATA. */
int provenance_load(struct kv *kv, struct backend_read *read);
int replacements_load(struct kv *kv, struct backend_read *read);

/* --- pins: revisions that open reads still need ------------------------------------------------------------------- */
void kv_pin_take(struct kv *kv, struct kv_pin *pin, int64_t revision);
void kv_pin_drop(struct kv_pin *pin);
int64_t kv_oldest_pin(const struct kv *kv); /* INT64_MAX = none */

/* --- records ------------------------------------------------------------------------------------------------------ */

/* Reads records without copying them, from the pending records or through one read transaction that lasts until
 * row_reader_end. Zero it first, and end it within the same step. */
struct row_reader {
    struct backend_read *read;
    size_t bytes; /* read from the backend so far */
};
/* 0, or ERR_CORRUPT_DATA if the record is missing or its checksum is wrong. */
int row_reader_get(struct kv *kv, struct row_reader *rows, struct revision revision, struct bytes *row);
/* The same, but returns KV_COLD instead of waiting for the disk. */
int row_reader_try(struct kv *kv, struct row_reader *rows, struct revision revision, struct bytes *row);
void row_reader_end(struct row_reader *rows);

/* Enclose a step of a client's read. Elsewhere a corrupt record stops the member, because apply must not go on without it
 * (law 2). client_read_end returns `result`, with ERR_CORRUPT_RECORD in place of ERR_CORRUPT_DATA. */
void client_read_begin(struct kv *kv);
int client_read_end(struct kv *kv, int result);

/* --- writing: only while an entry is applied ---------------------------------------------------------------------- */

static inline bool kv_write_dirty(const struct kv *kv)
{
    return kv->write.sub > 0;
}
/* The newest revision in the index. It includes the open write transaction, once that has changed something. */
static inline int64_t kv_write_revision(const struct kv *kv)
{
    return kv->revision + (kv_write_dirty(kv) ? 1 : 0);
}
void kv_write_begin(struct kv *kv);
/* key: the result of index_find, NULL for a new key. lease: the key's new lease, or 0. */
void kv_write_put(struct kv *kv, struct index_key *key, struct bytes key_bytes, struct bytes value, int64_t lease);
/* The key must be live. keep_lease: the caller detaches the key from its lease itself. */
void kv_write_delete(struct kv *kv, struct index_key *key, bool keep_lease);
/* Makes the changes visible to readers, and publishes their watch events. */
void kv_write_end(struct kv *kv);

/* Charges the budget for reading a record of this size. */
static inline void kv_spend_row(size_t *budget, size_t bytes)
{
    budget_spend(budget, 4 + bytes / KV_BUDGET_BYTES);
}

/* A response header with only the revision. The core fills in the rest. */
Etcdserverpb__ResponseHeader *kv_header(struct arena *arena, int64_t revision);

static inline struct revision index_change_revision(const struct index_change *change)
{
    return (struct revision){change->main, change->sub};
}

/* usage/times.c. Call it once the request is decoded, before it changes anything. */
void kv_note_time(struct kv *kv, const struct kv_apply *apply);

#endif
