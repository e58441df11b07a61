/* Counts the ranges that a transaction has executed as reads (kv/usage/traffic.h). */
#ifndef KV_USAGE_TXN_READS_H
#define KV_USAGE_TXN_READS_H

#include "kv/kv.h"

/* Does nothing unless the messages are a TxnRequest and its response. `deferred` is the first of the response's deferred
 * reads, which must have been measured, or NULL. */
void txn_reads_count(struct kv *kv, const ProtobufCMessage *request, const ProtobufCMessage *response,
                     const struct deferred_read *deferred);

#endif
