/* Declarations shared by quota.c and quota_admit.c. */
#ifndef KV_USAGE_QUOTA_IMPL_H
#define KV_USAGE_QUOTA_IMPL_H

#include "kv/index/index.h"
#include "kv/usage/quota.h"

#define QUOTA_KEYS_END "kedge/quota0"

struct quota_entry {
    struct quota quota;
    struct quota_entry *parent; /* the quota with the longest prefix that encloses this one */
    struct index_sum reserved;  /* the held keys under the prefix that do not exist */
};

/* A key that at least one request in flight puts. */
struct quota_key {
    struct keymap_node by_name;
    struct list node;
    size_t references;
    uint64_t bytes; /* of the largest put in flight */
    bool reserved;  /* it does not exist, and is counted in quota_entry.reserved */
    uint8_t name[];
};

/* Reads the quotas from their keys, and recounts the held keys. */
void quotas_load(struct kv *kv);
/* The key's innermost quota, or NULL. Its other quotas are that one's parents. */
struct quota_entry *quotas_find(const struct quotas *quotas, struct bytes key);

struct quota_hold *quota_hold_new(struct quotas *quotas, uint64_t request_id);
void quota_hold_add(struct kv *kv, struct quota_hold *hold, struct bytes name, uint64_t bytes);

static inline size_t quota_hold_count(const struct quota_hold *hold)
{
    return hold->keys.len / sizeof(struct quota_key *);
}

static inline struct quota_key *quota_hold_key(const struct quota_hold *hold, size_t i)
{
    return ((struct quota_key *const *)(const void *)hold->keys.data)[i];
}

#endif
