/* The lease table, like etcd's lessor. It is a pure data structure on the core thread, without a clock, I/O or log.
 * Callers pass the time as now_ms, monotonic milliseconds of any origin. TTLs are seconds, as on the wire.
 *
 * The replicated state (which leases exist, their TTLs and keys) changes only in apply, and is the same on every
 * member. Expiry times exist only on the leader ("primary"): lease_promote starts them, and lease_demote discards them.
 * On other members a lease never expires. Rules: mvcc.md "Leases", limits.tsv area lease.
 *
 * A lease never expires earlier than its holder was promised. Any uncertainty extends it: for example, a lease expires
 * only after the millisecond of its deadline has fully passed.
 *
 * The table copies all bytes that it is given. Bytes that it returns are valid until the next call that changes it. */
#ifndef KV_LEASE_LEASE_H
#define KV_LEASE_LEASE_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/containers/list.h"

#define LEASE_TTL_MAX_S 9000000000LL /* a grant above it is ERR_LEASE_TTL_TOO_LARGE */
#define LEASE_FOREVER UINT64_MAX     /* a deadline that never comes */

struct lease_config {
    int64_t min_ttl_s;               /* ceil(1.5 x election timeout); lower TTLs are raised silently; 0 = 2 */
    uint64_t retry_ms;               /* lease_expired returns an unrevoked lease again after this; 0 = 7000 */
    uint64_t checkpoint_interval_ms; /* 0 = no checkpoints (etcd's gate LeaseCheckpoint is off) */
    uint64_t hash_seed;              /* seeds the hash tables; any number */
};

struct lease_table;
struct lease_table *lease_table_new(const struct lease_config *config);
void lease_table_free(struct lease_table *t);

/* --- replicated state: called by apply and at startup ------------------------------------------------------------- */

/* Creates a lease. *granted_ttl_s (may be NULL) gets the TTL, raised to the minimum. now_ms matters only on the
 * primary. Errors, in etcd's order: ERR_LEASE_NOT_FOUND (id 0), ERR_LEASE_TTL_TOO_LARGE, ERR_LEASE_EXIST. */
int lease_grant(struct lease_table *t, int64_t id, int64_t ttl_s, uint64_t now_ms, int64_t *granted_ttl_s);

bool lease_exists(const struct lease_table *t, int64_t id);

/* Attaches a key to a lease, and detaches it from its previous one. 0 or ERR_LEASE_NOT_FOUND. */
int lease_attach(struct lease_table *t, int64_t id, struct bytes key);
/* Detaches a key from its lease. Returns that lease's id, or 0 if it had none. */
int64_t lease_detach(struct lease_table *t, struct bytes key);
/* Detaches all keys for which `has` returns true, in slices. Leases and their keys must not change in between. Zero
 * `at` before the first slice. True = done. */
struct lease_unbinding {
    struct list *lease; /* the next lease; NULL = the first */
    size_t left;        /* its keys that are still to be visited; SIZE_MAX = all */
};
bool lease_unbind_some(struct lease_table *t, struct lease_unbinding *at, bool (*has)(void *arg, struct bytes key),
                       void *arg, size_t *budget);
/* Calls `may` for each key of a lease, in slices; keys may change in between. Start with *left = SIZE_MAX. Returns 0 if
 * all keys pass or the lease does not exist, 1 to be called again, or the first error from `may`. */
int lease_authorize_keys(const struct lease_table *t, int64_t id, size_t *left, int (*may)(void *arg, struct bytes key),
                         void *arg, size_t *budget);
/* The lease of a key; 0 = none. */
int64_t lease_of(const struct lease_table *t, struct bytes key);
/* Optional: prefetches for lease_of, as keymap_expect does. */
void lease_expect_keys(const struct lease_table *table, const struct bytes *keys, size_t count);

/* Revokes a lease in slices. LEASE_KEY returns its next key in byte order, already detached, for the caller to delete;
 * *key is valid until the next call. LEASE_MORE: *budget is used up, call again. LEASE_END: all keys were returned, the
 * lease is gone, and its waiters were notified. The lease must exist, and nothing else may change it or attach keys to
 * it until LEASE_END.
 *
 *     while ((r = lease_revoke_next(t, id, &budget, &key)) == LEASE_KEY) delete(key); */
enum lease_revoke { LEASE_KEY, LEASE_MORE, LEASE_END };
enum lease_revoke lease_revoke_next(struct lease_table *t, int64_t id, size_t *budget, struct bytes *key);

/* Applies one leasepb.LeaseCheckpoint: the TTL that the next leader starts from; 0 = the full TTL. 0 or
 * ERR_LEASE_NOT_FOUND. The caller stores the record again (lease_row) if the cluster version is >= 3.6. */
int lease_checkpoint(struct lease_table *t, int64_t id, int64_t remaining_ttl_s, uint64_t now_ms);

/* Records of the table `lease` (backend.md): key = 8-byte big endian id, value = leasepb.Lease. */
#define LEASE_ROW_KEY_BYTES 8
#define LEASE_ROW_MAX_BYTES 33
struct lease_row {
    uint8_t key[LEASE_ROW_KEY_BYTES];
    uint8_t value[LEASE_ROW_MAX_BYTES];
    size_t value_len;
};
/* false = no such lease. */
bool lease_row(const struct lease_table *t, int64_t id, struct lease_row *out);
void lease_row_key(int64_t id, uint8_t key[LEASE_ROW_KEY_BYTES]);
void lease_row_make(int64_t id, int64_t ttl_s, int64_t remaining_ttl_s, struct lease_row *out);
/* Loads one record at startup. ERR_CORRUPT_DATA (key or value unreadable, ids differ), ERR_LEASE_EXIST. Afterwards,
 * call lease_attach for each live key that has a lease. */
int lease_load(struct lease_table *t, struct bytes row_key, struct bytes row_value);

size_t lease_count(const struct lease_table *t);

/* --- queries ------------------------------------------------------------------------------------------------------ */

struct lease_info {
    int64_t id;
    int64_t granted_ttl_s;
    int64_t ttl_s;      /* whole seconds left, negative once overdue; the granted TTL if not primary */
    uint64_t expiry_ms; /* LEASE_FOREVER if not primary */
    size_t keys;
};
/* 0 or ERR_LEASE_NOT_FOUND, for which TimeToLive responds with TTL -1. */
int lease_info(const struct lease_table *t, int64_t id, uint64_t now_ms, struct lease_info *out);

/* To list all leases, or all keys of a lease, see kv/lease/lease_query.h. */

/* --- expiry: the leader only -------------------------------------------------------------------------------------- */

/* Starts expiry on a new leader; call it when the empty entry of its term is applied. Each lease expires at now +
 * extend_ms + its TTL (the checkpointed one, if any). lease_promote_step sets these times in slices, and a lease cannot
 * expire before that. With 1,000 leases or more, etcd spreads the expiries to 750 per second, so a million would take
 * 22 minutes. kedge instead limits the number of revocations in flight (core/lease_expiry.c). */
void lease_promote(struct lease_table *t, uint64_t now_ms, uint64_t extend_ms);
/* true = more to do. */
bool lease_promote_step(struct lease_table *t, size_t budget);
/* Stops all expiry when this member loses leadership. Waiters get ERR_NOT_PRIMARY. */
void lease_demote(struct lease_table *t);
bool lease_is_primary(const struct lease_table *t);

/* A keepalive. Returns 0 with *ttl_s = the granted TTL, ERR_NOT_PRIMARY, ERR_LEASE_NOT_FOUND (respond with TTL 0), or
 * ERR_AGAIN. With ERR_AGAIN and *clear_checkpoint, the lease has a checkpoint, applied or in flight: propose one of 0,
 * and renew again once that is applied. With ERR_AGAIN alone, the lease has expired but is not revoked yet: use
 * lease_wait, because etcd responds only when that is decided. clear_checkpoint NULL ignores checkpoints (for
 * tests). */
int lease_renew(struct lease_table *t, int64_t id, uint64_t now_ms, int64_t *ttl_s, bool *clear_checkpoint);

/* Restarts the TTL of a lease that has not expired, so that it survives while its keepalive waits. This promises nothing
 * to its holder: only lease_renew does. */
void lease_extend(struct lease_table *t, int64_t id, uint64_t now_ms);

/* `done` is called once, when the lease is revoked (ERR_LEASE_NOT_FOUND) or this member loses leadership
 * (ERR_NOT_PRIMARY). The caller owns the waiter, which is unlinked by then. lease_unwait cancels it without a call. */
struct lease_waiter {
    struct list node, all; /* in the lease's list and in the table's */
    void (*done)(struct lease_waiter *w, int error);
};
/* Initializes an idle waiter, on which lease_unwait is safe. */
static inline void lease_waiter_init(struct lease_waiter *waiter)
{
    list_init(&waiter->node);
    list_init(&waiter->all);
}
/* 0, or ERR_LEASE_NOT_FOUND / ERR_NOT_PRIMARY at once (done is not called then). */
int lease_wait(struct lease_table *t, int64_t id, struct lease_waiter *waiter);
void lease_unwait(struct lease_waiter *waiter);

/* Returns up to `max` expired leases, for which the leader proposes LeaseRevoke (as root). Each is returned again after
 * retry_ms if it still exists. */
size_t lease_expired(struct lease_table *t, uint64_t now_ms, int64_t *ids, size_t max);

/* Leases whose checkpoint is due, with the remaining whole seconds (rounded up), for the leader to propose. */
struct lease_checkpoint_due {
    int64_t id, remaining_ttl_s;
};
size_t lease_checkpoints(struct lease_table *t, uint64_t now_ms, struct lease_checkpoint_due *out, size_t max);

/* When lease_expired, lease_checkpoints or lease_promote_step next has something to do; LEASE_FOREVER = never. */
uint64_t lease_deadline(const struct lease_table *t);

struct lease_stats {
    uint64_t granted, revoked, renewed,
        expired; /* totals since start: etcd_debugging_lease_*_total, server_lease_expired */
    size_t leases, keys;
};
struct lease_stats lease_stats(const struct lease_table *t);
/* CHECKs the invariants that hold between calls. With `whole`, it also visits every lease. */
void lease_check(const struct lease_table *t, bool whole);

#endif
