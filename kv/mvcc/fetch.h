/* Builds the prefetch of records that are not in memory. For kv/ only; kv/kv.h has the functions that run it. */
#ifndef KV_MVCC_FETCH_H
#define KV_MVCC_FETCH_H

#include "kv/kv.h"

/* An empty fetch. kv_fetch_end frees it. */
struct kv_fetch *fetch_new(struct kv *kv);
/* Adds a record of `len` bytes. Returns false if the fetch is now full. */
bool fetch_add(struct kv_fetch *fetch, struct revision revision, size_t len);
/* A fetch of as many consecutive records as fit, from this revision on. */
struct kv_fetch *fetch_new_from(struct kv *kv, struct revision revision);

#endif
