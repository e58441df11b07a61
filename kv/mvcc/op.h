/* Request helpers for kv/ only. The public ones are in kv/kv.h. */
#ifndef KV_MVCC_OP_H
#define KV_MVCC_OP_H

#include "base/bytes.h"
#include "base/pb/pb_bytes.h"
#include "kv/kv.h"

/* Does any branch put a key twice, or put a key that it deletes (mvcc.md "Duplicate check")? 0 or ERR_DUPLICATE_KEY. */
int op_check_duplicates(const Etcdserverpb__TxnRequest *txn);

/* Does a request of this cost fit the storage quota (kv/usage/storage_quota.h)? Cost 0 always passes. */
bool op_within_quota(const struct kv *kv, uint64_t cost);
/* Rejects the request if the CORRUPT or NOSPACE alarm forbids it: 0, ERR_CORRUPT, ERR_NO_SPACE. */
int op_alarm_gate(const struct kv *kv, const Etcdserverpb__InternalRaftRequest *request);

#endif
