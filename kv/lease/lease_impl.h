/* Internal declarations shared by the files of kv/lease/. */
#ifndef KV_LEASE_LEASE_IMPL_H
#define KV_LEASE_LEASE_IMPL_H

#include "base/containers/heap.h"
#include "base/containers/keymap.h"
#include "base/containers/sort.h"
#include "base/error.h"
#include "kv/lease/lease.h"
#include "kv/lease/lease_row.h"

/* A key that is attached to a lease. It is in the table's by_key map, and at `slot` in its lease's unsorted array. */
struct lease_key {
    struct keymap_node by_key;
    struct lease *lease;
    size_t slot;
    size_t len;
    uint8_t key[];
};

/* A lease's expiry state on the leader. While it has an expiry time, `expires` is in the heap. Access it through
 * lease_clock. */
struct lease_clock {
    uint64_t expiry_ms;       /* LEASE_FOREVER: none */
    struct heap_node expires; /* when lease_expired returns it next */
    struct heap_node checkpoint;
    bool checkpoint_out; /* a checkpoint is proposed but not applied yet */
    uint32_t clears_out; /* proposed checkpoints of 0 that renewals wait for; no other may follow them */
    uint32_t epoch;      /* the table's epoch when this was written */
};

struct lease {
    struct keymap_node by_id;
    uint8_t id_bytes[8]; /* big endian: the key of by_id */
    struct list all;
    uint64_t granted; /* sequence number, from 1; `all` is in this order */
    int64_t id, ttl_s, remaining_ttl_s;
    struct lease_key **keys;
    size_t key_count, key_capacity;

    struct lease_clock clock;
    struct list waiters; /* struct lease_waiter.node */

    struct lease_revocation *revocation; /* non-NULL while it is being revoked */
};

/* A revocation sorts the lease's keys in slices, and then returns them one by one. */
struct lease_revocation {
    struct sort sort; /* owns the lease's key array until `sorted` */
    bool sorted;
    size_t next;              /* index of the next key to return */
    struct lease_key *handed; /* the last key returned; the next call frees it */
};

struct lease_table {
    struct lease_config config;
    struct keymap by_id, by_key;
    struct list all;
    uint64_t granted;      /* the last lease's sequence number */
    struct list queries;   /* struct lease_query.node */
    struct list key_walks; /* struct lease_key_walk.node */
    size_t keys;
    struct heap expiries, checkpoints;
    struct list waiters; /* struct lease_waiter.all */
    bool primary;
    uint32_t epoch; /* incremented each time this member loses leadership */
    /* During a promotion, the leases from `cursor` on have no expiry time yet. */
    struct list *cursor; /* NULL = done */
    uint64_t promote_base_ms;
    struct lease_stats stats;
};

struct lease *lease_find(const struct lease_table *t, int64_t id);
/* Losing leadership stops all clocks, but resetting a million leases would take too long. So each clock is reset lazily
 * here, when its epoch is out of date. */
static inline struct lease_clock *lease_clock(const struct lease_table *t, struct lease *l)
{
    if (l->clock.epoch != t->epoch) {
        l->clock = (struct lease_clock){.expiry_ms = LEASE_FOREVER, .epoch = t->epoch};
    }
    return &l->clock;
}
void lease_set_expiry(struct lease_table *t, struct lease *l, uint64_t expiry_ms);
void lease_schedule_checkpoint(struct lease_table *t, struct lease *l, uint64_t now_ms);
void lease_clock_forget(struct lease_table *t, struct lease *l); /* when the lease is removed */
void lease_notify_waiters(struct lease *l, int error);
void lease_remove(struct lease_table *t, struct lease *l);
void lease_query_passes(struct lease_table *t, const struct lease *l); /* moves queries past a removed lease */
void lease_query_lose(struct lease_table *t);                          /* when the table is freed */
void lease_key_free(struct lease_table *t, struct lease_key *k);
/* The TTL that the lease gets at the next promotion. */
static inline int64_t lease_run_s(const struct lease *l)
{
    return l->remaining_ttl_s > 0 ? l->remaining_ttl_s : l->ttl_s;
}

/* Visits a lease's keys from the last slot down, while keys come and go. It returns every key that stays, and none
 * twice. */
struct lease_key_walk {
    struct list node;
    int64_t id;
    size_t left;   /* the slots below this are still to be visited */
    bool *skipped; /* for each of them: a key that is new or already visited has moved there. NULL = none has */
};
void lease_key_walk_begin(struct lease_table *t, struct lease_key_walk *walk, int64_t id);
/* NULL for a skipped slot. A slot must be left, and the lease's revocation must not have started. */
const struct lease_key *lease_key_walk_next(struct lease_key_walk *walk, const struct lease *l);
void lease_key_walk_end(struct lease_key_walk *walk); /* safe to repeat */

#endif
