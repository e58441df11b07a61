/* In etcd 3.5 and 3.6, a member where no client waits for a txn removes the txn's ranges before it applies it. If a
 * range fails, the proposer rejects the whole txn while those members apply its writes (etcd#18667). A range fails
 * when its revision is compacted or in the future, or when the user may not read its keys.
 *
 * No rule at apply can match both kinds of member, so kedge applies such an entry as its proposer does, and never
 * proposes one itself. */
#include "kv/mvcc/txn_mixed.h"

#include "kv/cluster/version.h"

enum { WRITES = 1, READS_AT_REVISION = 2 };

/* The recursion is bounded by the depth limit of the protobuf decoder. */
static unsigned scan(Etcdserverpb__RequestOp *const *ops, size_t count)
{
    unsigned found = 0;
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__RequestOp *op = ops[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            /* In a txn, a negative revision can count as compacted. */
            found |= op->request_range->revision != 0 ? READS_AT_REVISION : 0;
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            found |= scan(op->request_txn->success, op->request_txn->n_success);
            found |= scan(op->request_txn->failure, op->request_txn->n_failure);
        } else {
            found |= WRITES;
        }
    }
    return found;
}

/* The entry carries the auth revision. If permissions change before it is applied, every member rejects its writes. */
static int permit_ranges(struct kv *kv, const struct auth_who *who, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    int error = 0;
    for (size_t i = 0; i < count && error == 0; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            error = kv_permit_range(kv, who, ops[i]->request_range);
        }
    }
    return error;
}

/* Every new cluster starts at 3.0, even with only kedge members, so that version does not indicate old members. */
static bool may_have_old_members(const struct kv *kv)
{
    return !version_cluster_at_least(kv, 3, 7) && version_cluster_at_least(kv, 3, 1);
}

int txn_mixed_admit(struct kv *kv, struct auth_who who, const Etcdserverpb__TxnRequest *txn, const char **refusal)
{
    if (!may_have_old_members(kv)) {
        return 0;
    }
    unsigned success = scan(txn->success, txn->n_success), failure = scan(txn->failure, txn->n_failure);
    if (((success | failure) & WRITES) == 0) {
        return 0;
    }
    /* Permissions are checked for both branches, revisions only for the branch that runs. */
    who.name = who.name != NULL ? who.name : "";
    int error = permit_ranges(kv, &who, txn->success, txn->n_success);
    error = error != 0 ? error : permit_ranges(kv, &who, txn->failure, txn->n_failure);
    if (error == 0 && (success == (WRITES | READS_AT_REVISION) || failure == (WRITES | READS_AT_REVISION))) {
        *refusal = "etcdserver: a transaction cannot both write and read at a fixed revision while the cluster version "
                   "is below 3.7, because etcd 3.5 and 3.6 may apply it differently on each member; send the read as "
                   "a separate request, or run \"kedgectl migrate finish\" once no such member is left";
        return ERR_NOT_CAPABLE;
    }
    return error;
}
