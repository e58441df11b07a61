/* The cluster's membership, as set by the applied entries (mvcc.md "Membership", backend.md "members"). */
#ifndef KV_CLUSTER_MEMBERS_H
#define KV_CLUSTER_MEMBERS_H

#include "base/arena.h"
#include "kv/kv.h"

struct members {
    struct kv_member *items; /* by ascending id; owns the strings and arrays */
    size_t count, capacity;
    uint64_t *removed; /* ids of removed members, ascending */
    size_t removed_count, removed_capacity;
};

void members_free(struct members *members);

/* Load the records of the tables `members` and `members_removed` at startup: 0 or ERR_CORRUPT_DATA. */
int members_load(struct members *members, struct bytes key, struct bytes value);
int members_load_removed(struct members *members, struct bytes key);

/* A conf change as the log has it, already decoded: checks it as etcd does and, when it stands, changes members and
 * rows. 0, or the error for the waiter (then raft gets a voided change). ERR_MALFORMED: etcd would panic. */
int members_apply_conf_change(struct kv *kv, int type, uint64_t node_id, struct bytes context);
/* What Raft must apply after such a change has succeeded. Whether an added member votes follows from the stored member,
 * as it does after a restart, even if the entry's type says otherwise. */
struct kv_conf_change members_raft_change(const struct kv *kv, int type, uint64_t node_id);

/* Applies request field 1301. If the backend already has the entry's effects, pass false to change only memory. */
void members_set_attributes(struct kv *kv, const Membershippb__ClusterMemberAttrSetRequest *request, bool store);

#endif
