/* Prefix quotas. A quota is an ordinary key, "kedge/quota/PREFIX", whose value limits the number or total size of
 * the keys with that prefix: "keys=200000 bytes=1073741824". So it is replicated, included in backups, and harmless
 * to etcd.
 *
 * Only the creation of keys is rejected, and only before it is proposed: log entries are applied exactly as etcd
 * applies them. Updates always pass, because a Kubernetes object with a finalizer can only be deleted after an
 * update.
 *
 * From its admission until its entry is applied, a request holds the keys that it puts under a quota. A held key that
 * does not exist counts against its quotas, once, however many requests hold it. Keys that exist are held too, because
 * an earlier entry may delete them and so turn the update into a creation. */
#ifndef KV_USAGE_QUOTA_H
#define KV_USAGE_QUOTA_H

#include "base/arena.h"
#include "base/containers/keymap.h"
#include "base/containers/list.h"
#include "kv/auth/auth.h"

#define QUOTA_KEYS "kedge/quota/"

struct kv;
struct quota_entry;

struct quota {
    struct bytes prefix;
    uint64_t keys, bytes; /* UINT64_MAX = no limit */
};

/* Parses a quota key's value. False if it is malformed. */
bool quota_parse(struct bytes value, struct quota *out);

/* --- admission ---------------------------------------------------------------------------------------------------- */

struct quota_hold {
    uint64_t request_id;
    uint64_t expires_ms, index; /* set by the caller, to find the holds of lost proposals */

    /* private */
    struct keymap_node by_id;
    struct list node;
    struct buffer keys; /* of struct quota_key pointers */
};

struct quota_admission {
    const Etcdserverpb__InternalRaftRequest *request;
    uint64_t request_id;
    struct auth_who who; /* name NULL = anonymous */

    struct quota_hold *hold; /* out: NULL if the request was refused or puts nothing under a quota */
    const char *refusal;     /* out: the message for an exceeded quota; valid until the next admission */
};

/* Decides whether a request may be proposed. Returns 0, or one of:
 * - the error of etcd's permission check, which takes precedence over the others;
 * - ERR_PERMISSION_DENIED, if a user other than root would change a quota;
 * - ERR_NO_SPACE with `refusal`, if the request could exceed a quota. */
int quota_admit(struct kv *kv, struct quota_admission *admission);
/* Releases a request's hold, if it has one. Applying its entry does that too. */
void quota_release(struct kv *kv, uint64_t request_id);
struct quota_hold *quota_oldest_hold(const struct kv *kv); /* NULL if there is none */

/* --- for kv/ ------------------------------------------------------------------------------------------------------ */

/* A zeroed struct is valid and empty. */
struct quotas {
    bool known;                  /* false: a quota key may have changed since `entries` was read */
    struct quota_entry *entries; /* sorted by prefix */
    int64_t *leases;             /* the leases that quota keys are attached to */
    size_t count, lease_count;
    struct arena arena; /* of entries, prefixes and leases */

    struct list holds, key_list; /* oldest first */
    struct keymap holds_by_id, keys;
    char refusal[512];
};

void quotas_free(struct quotas *quotas);
void quotas_recount(struct quotas *quotas, struct bytes key);

/* Call it after a key was put or deleted in the index. */
static inline void quotas_written(struct quotas *quotas, struct bytes key)
{
    if (key.len >= sizeof QUOTA_KEYS - 1 && key.data[0] == 'k' &&
        memcmp(key.data, QUOTA_KEYS, sizeof QUOTA_KEYS - 1) == 0) {
        quotas->known = false;
    }
    if (quotas->keys.count > 0) {
        quotas_recount(quotas, key);
    }
}

#endif
