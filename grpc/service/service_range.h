/* KV.Range and KV.RangeStream. */
#ifndef GRPC_SERVICE_SERVICE_RANGE_H
#define GRPC_SERVICE_SERVICE_RANGE_H

#include "grpc/service/services.h"

#define BUILD_WHOLE_BYTES ((size_t)64 * 1024) /* the most that the core reads at once (architecture.md, law 4) */
#define MAX_SEND_BYTES ((uint64_t)2147483647) /* grpc.md "Messages" */

void service_range(void *service, struct call *call, const ProtobufCMessage *message);
void service_range_stream(void *service, struct call *call, const ProtobufCMessage *message);

/* Encode the fields of a RangeResponse around its kvs (wire.tsv): the header before them, and more and count after
 * them. Both return the length; out needs RANGE_EDGE_MAX bytes. Other KV responses start with the same header. */
#define RANGE_EDGE_MAX 80
size_t range_head_encode(const struct core *core, int64_t revision, uint8_t *out);
size_t range_tail_encode(const struct kv_range *range, uint8_t *out);

/* Fails a call whose response would exceed MAX_SEND_BYTES, with etcd's error. */
void range_fail_too_large(struct call *call, uint64_t length);

#endif
