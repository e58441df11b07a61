/* Lease queries with long results: all leases, or all keys of a lease. The result is copied and then sorted, in
 * steps. Anything that existed throughout appears exactly once; anything added or removed meanwhile may appear.
 * Thread: the core's. */
#ifndef KV_LEASE_LEASE_QUERY_H
#define KV_LEASE_LEASE_QUERY_H

#include "kv/lease/lease.h"

struct lease_query;

struct lease_entry {
    int64_t id;
    uint64_t expiry_ms;
};

/* All leases, sorted by expiry time and then by id. Only the primary has expiry times. */
struct lease_query *lease_query_leases(struct lease_table *table);
/* The lease's keys. A lease that does not exist or is being revoked has none. A list that is short enough for people to
 * read is in byte order. A longer one has no order, as in etcd, because sorting would be most of its cost. */
#define LEASE_SORTED_KEYS 100
struct lease_query *lease_query_keys(struct lease_table *table, int64_t id);
void lease_query_free(struct lease_query *query);

/* true = done. budget: entries copied or moved. */
bool lease_query_step(struct lease_query *query, size_t budget);
bool lease_table_asked(const struct lease_table *table); /* is a query open? */
/* True if a new generation has replaced the table during the query. Repeat the query on the new table. */
bool lease_query_lost(const struct lease_query *query);

/* The results of a finished query, valid until lease_query_free. */
const struct lease_entry *lease_query_entries(const struct lease_query *query, size_t *count);
const struct bytes *lease_query_found_keys(const struct lease_query *query, size_t *count);
/* Like lease_query_free, but in slices, for large results. True once the query is freed. */
bool lease_query_free_some(struct lease_query *query);

#endif
