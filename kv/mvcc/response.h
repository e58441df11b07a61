/* Encodes a Txn, Put or DeleteRange response that has deferred reads (struct kv_deferred), without holding their
 * records in memory. Each read is resolved twice: first to learn the response's length, then to copy its records. Only
 * one is open at a time. */
#ifndef KV_MVCC_RESPONSE_H
#define KV_MVCC_RESPONSE_H

#include "kv/kv.h"

struct kv_response;

/* Pins the oldest revision that the reads need. Call it as soon as the entry or the read-only txn is done, before any
 * other step of the state machine. The message, its arena and the request must live until kv_response_end. */
struct kv_response *kv_response_start(const ProtobufCMessage *message, const struct kv_deferred *deferred);
/* Call it after the start, and again after KV_UNRESOLVED, until it returns KV_DONE. Else KV_MORE, KV_COLD
 * or ERR_CORRUPT_RECORD. */
int kv_response_resolve(struct kv_response *response, size_t budget);
/* The exact length of the encoding, once the response is resolved. */
uint64_t kv_response_bytes(const struct kv_response *response);
/* Copies the next *n bytes, at most cap. Returns as kv_range_read does, or KV_UNRESOLVED. */
int kv_response_read(struct kv_response *response, uint8_t *out, size_t cap, size_t *n);
/* After KV_COLD: the range to pass to kv_range_fetch. */
struct kv_range *kv_response_range(struct kv_response *response);
/* May be called at any time. */
void kv_response_end(struct kv_response *response);

#endif
