/* Entries of etcd's v2 store. etcd 3.5 publishes its attributes in this form at every start, so they occur in the
 * logs of clusters that have, or once had, a 3.5 member. */
#ifndef KV_CLUSTER_APPLY_V2_H
#define KV_CLUSTER_APPLY_V2_H

#include "base/arena.h"
#include "kv/raft_internal.pb-c.h"

/* True if the entry is a v2 request. *out is then its v3 equivalent, in the arena, or NULL if it affects only the v2
 * store, which kedge does not have. A dropped write to a user key is logged. */
bool apply_v2_read(struct bytes entry, struct arena *arena, const Etcdserverpb__InternalRaftRequest **out);

#endif
