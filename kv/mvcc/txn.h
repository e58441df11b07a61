/* Puts, deletes and txns on the state machine: what apply and read-only txns run (mvcc.md "Put", "DeleteRange",
 * "Txn"). */
#ifndef KV_MVCC_TXN_H
#define KV_MVCC_TXN_H

#include "kv/kv.h"
#include "kv/kv_impl.h"
#include "kv/mvcc/range.h"

/* --- put ---------------------------------------------------------------------------------------------------------- */

/* Validates a put against the state before the write transaction: 0, ERR_LEASE_NOT_FOUND, ERR_KEY_NOT_FOUND. */
int txn_check_put(const struct kv *kv, const Etcdserverpb__PutRequest *request);
/* Inside a write transaction. deferred, here and below: NULL if no client waits for the response. ERR_CORRUPT_DATA when
 * an old record cannot be read. */
int txn_put(struct kv *kv, const Etcdserverpb__PutRequest *request, struct kv_deferred *deferred, struct arena *arena,
            Etcdserverpb__PutResponse *response);

/* --- delete range ------------------------------------------------------------------------------------------------- */

struct txn_delete {
    const Etcdserverpb__DeleteRangeRequest *request;
    Etcdserverpb__DeleteRangeResponse *response;
    struct kv_deferred *deferred;
    struct index_range range;
    struct index_walk walk;
    size_t capacity; /* of response->prev_kvs */
    bool prev;       /* the previous key-value pairs go into the response */
};

void txn_delete_begin(struct txn_delete *del, struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request,
                      struct kv_deferred *deferred, struct arena *arena, Etcdserverpb__DeleteRangeResponse *response);
/* KV_DONE, KV_MORE or ERR_CORRUPT_DATA. The header's revision is set when done. */
int txn_delete_step(struct txn_delete *del, struct kv *kv, struct arena *arena, size_t *budget);

/* --- txn ---------------------------------------------------------------------------------------------------------- */

struct txn_run;

/* current: the revision that its reads and compares treat as current. read_only: the txn changes nothing. */
struct txn_run *txn_begin(struct kv *kv, const Etcdserverpb__TxnRequest *request, int64_t current, bool read_only,
                          struct kv_deferred *deferred, struct arena *arena);
/* KV_DONE (*error and *response are set), KV_MORE, or ERR_CORRUPT_DATA. If *error != 0, nothing was changed. The caller
 * begins the write transaction before the first step, and ends it. */
int txn_step(struct txn_run *run, size_t *budget, int *error, Etcdserverpb__TxnResponse **response);
/* Releases the txn's open range and pins. Everything else is in the arena. */
void txn_end(struct txn_run *run);

#endif
