/* Prefix quotas. A quota is an ordinary key, "kedge/quota/PREFIX", whose value limits the number or total size of
 * the keys with that prefix: "keys=200000 bytes=1073741824". So it is replicated, included in backups, and harmless
 * to etcd.
 *
 * Only the creation of keys is rejected, and only before it is proposed: log entries are applied exactly as etcd
 * applies them. Updates always pass, because a Kubernetes object with a finalizer can only be deleted after an
 * update. */
#ifndef KV_USAGE_QUOTA_H
#define KV_USAGE_QUOTA_H

#include "base/arena.h"
#include "kv/raft_internal.pb-c.h"

#define QUOTA_KEYS "kedge/quota/"

struct kv;

struct quota {
    struct bytes prefix;
    uint64_t keys, bytes; /* UINT64_MAX = any number */
};

struct quotas {
    struct quota *list;
    size_t count;
    struct arena arena; /* of list and prefixes */
    bool known;         /* false: a key with one may have changed since */
};

/* False: this is no value of a quota. */
bool quota_parse(struct bytes value, struct quota *out);
void quotas_free(struct quotas *quotas);
/* A key was written. */
static inline void quotas_written(struct quotas *quotas, struct bytes key)
{
    if (key.len >= sizeof QUOTA_KEYS - 1 && key.data[0] == 'k' &&
        memcmp(key.data, QUOTA_KEYS, sizeof QUOTA_KEYS - 1) == 0) {
        quotas->known = false;
    }
}

#endif
