/* The kind of request in a decoded Raft entry. */
#ifndef KV_REQUEST_KIND_H
#define KV_REQUEST_KIND_H

#include "kv/raft_internal.pb-c.h"
#include <stdbool.h>

/* If an entry has several requests, keeps the one that etcd applies. False: it has none that this version knows. */
bool request_keep_one(Etcdserverpb__InternalRaftRequest *r);

/* Does it set the cluster version, a member's attributes or the downgrade state? */
bool request_is_cluster(const Etcdserverpb__InternalRaftRequest *r);
/* Is it about users, roles or authentication? */
bool request_is_auth(const Etcdserverpb__InternalRaftRequest *r);

#endif
