/* What counts against --quota-backend-bytes. LMDB rounds a large value up to whole pages, so the same records can take
 * twice the space that they take in etcd. That padding does not count, so what fits etcd's quota fits kedge's. The sizes
 * in Status leave it out too, because alerts and tools compare them with the quota. For disk space, use backend_stats.
 *
 * `configured` is the flag's value: 0 = 2 GiB, negative = no quota. */
#ifndef KV_USAGE_STORAGE_QUOTA_H
#define KV_USAGE_STORAGE_QUOTA_H

#include "kv/backend/backend.h"

#define NEAR_QUOTA_PERCENT 80 /* `kedgectl status` warns from here on */

/* How a learner's error in Status starts if it refuses to join (core/join_quota.h). kedgectl matches this text. */
#define STORAGE_QUOTA_TOO_SMALL "its quota is too small"
#define STORAGE_QUOTA_ADVICE "restart the member with the same --quota-backend-bytes as the others"

struct storage_usage {
    uint64_t size_bytes, size_in_use_bytes; /* dbSize and dbSizeInUse */
    uint64_t quota_bytes; /* the configured quota, or the backend's limit if that is lower; 0 = no limit */
};

/* The value of `configured` that allows at least quota_bytes. */
int64_t storage_quota_at_least(int64_t configured, uint64_t quota_bytes);

struct storage_usage storage_quota_usage(struct backend_stats backend, int64_t configured);

/* May a request of `cost` bytes be written? */
bool storage_quota_admits(struct backend_stats backend, int64_t configured, uint64_t cost);

#endif
