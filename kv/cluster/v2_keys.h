/* The user keys in etcd's v2 store. kedge does not serve them; it finds them so that it can report their loss.
 *
 * The set errs on the side of too many keys: TTLs are ignored, and so is a delete that depends on a v2 index. */
#ifndef KV_CLUSTER_V2_KEYS_H
#define KV_CLUSTER_V2_KEYS_H

#include "base/arena.h"
#include "base/bytes.h"

struct v2_key {
    char *name, *value; /* name: as a v2 client writes it, "/service/db/leader" */
};

/* Zeroed = empty. Sorted by name. */
struct v2_keys {
    struct v2_key *items;
    size_t count;
};

/* These functions ignore malformed or unrelated input. */
void v2_keys_add_store(struct v2_keys *keys, struct bytes json);   /* the data of a .snap file or a Raft snapshot */
void v2_keys_add_listing(struct v2_keys *keys, struct bytes json); /* the response to GET /v2/keys?recursive=true */
void v2_keys_apply(struct v2_keys *keys, uint64_t index, struct bytes entry); /* a normal Raft entry */

/* The key that an entry writes, in the arena; NULL if it is not a v2 client's write. */
const char *v2_keys_written(struct bytes entry, struct arena *arena);

/* "5 keys (/a, /b, /c, ...)", safe for a terminal. */
const char *v2_keys_summary(const struct v2_keys *keys, struct arena *arena);
/* Logs a warning if the v2 store in a leader's snapshot has keys. */
void v2_keys_warn_of_snapshot(struct bytes json);
void v2_keys_free(struct v2_keys *keys);

#define V2_KEYS_ADVICE                                                                                                 \
    "kedge has no v2 API: move the v2 clients and their keys to the v3 API before you replace the last etcd member"

#endif
