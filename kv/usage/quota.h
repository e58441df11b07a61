/* Quotas on new keys. One is an ordinary key, "kedge/quota/PREFIX", whose value says how many keys may begin with the
 * prefix, or how many bytes they may take together: "keys=200000 bytes=1073741824". So it is replicated, in every
 * backup, and nothing for an etcd to stumble over.
 *
 * Only the creation of keys is refused, and before it is proposed: what the log has is applied as etcd applies it.
 * Updates always pass: an object with a finalizer can only be deleted after one. */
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
