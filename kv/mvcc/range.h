/* Range read functions for kv/ only. The public ones are in kv/kv.h. */
#ifndef KV_MVCC_RANGE_H
#define KV_MVCC_RANGE_H

#include "kv/kv.h"
#include "kv/kv_impl.h"
#include "kv/mvcc/deferred.h"
#include "kv/mvcc/row.h"

/* Starts a range inside a txn. It reads at `current`, the txn's current revision, unless the request names a revision.
 * The caller has validated that revision. */
void range_start_at(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t current, struct kv_range *range);
/* Makes a started range wait for the disk, instead of returning KV_COLD. */
void range_allow_waiting(struct kv_range *range);
/* Like range_start_at, for a deferred read, whose revision the caller has kept pinned. It is not counted again. */
void range_start_deferred(struct kv *kv, const struct deferred_read *read, struct kv_range *range);
/* kv_range_resolve for a range in a txn, which may be part of an entry: KV_DONE, KV_MORE, KV_COLD or ERR_CORRUPT_DATA. */
int range_resolve(struct kv_range *range, size_t *budget);

/* Decodes the next kv of a resolved range, as an alternative to kv_range_read. *fields is valid until
 * row_reader_end(rows). Returns KV_MORE with *fields, KV_DONE at the end, or an error. After KV_COLD, end the range. */
int range_next(struct kv_range *range, struct row_reader *rows, struct row_fields *fields);

/* A KeyValue message in the arena, its bytes copied. */
Mvccpb__KeyValue *range_message(const struct row_fields *fields, struct arena *arena);

/* Allocates a resolved range's response, with header.revision, count and more. range_fill adds the kvs. */
Etcdserverpb__RangeResponse *range_response(const struct kv_range *range, struct arena *arena);
/* Appends as many kvs as the budget allows. KV_DONE after the last, otherwise as range_next. */
int range_fill(struct kv_range *range, Etcdserverpb__RangeResponse *response, struct arena *arena, size_t *budget);

#endif
