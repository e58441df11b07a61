/* Rejects, before they are proposed, txns that etcd 3.5 and 3.6 members could apply inconsistently. */
#ifndef KV_MVCC_TXN_MIXED_H
#define KV_MVCC_TXN_MIXED_H

#include "kv/kv.h"

/* May this txn be proposed at the current cluster version? Returns 0, the error of a range that the user may not read,
 * or ERR_NOT_CAPABLE with the text for the client in *refusal. */
int txn_mixed_admit(struct kv *kv, struct auth_who who, const Etcdserverpb__TxnRequest *txn, const char **refusal);

#endif
