/* Latency histograms of the core's work, for /metrics. No decision depends on them.
 *
 * Thread: the core's. */
#ifndef CORE_TIMES_H
#define CORE_TIMES_H

#include "base/containers/histogram.h"
#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

/* A kind of request is the number of its field in InternalRaftRequest, counted from 0, which is none of them. */
#define CORE_KINDS 36
#define CORE_KIND_READ_TXN (CORE_KINDS - 1)

struct core_times {
    struct histogram requests[CORE_KINDS]
                             [2]; /* from the question to the answer; [1]: the log took it, or could be read */
    struct histogram entries[CORE_KINDS][2];  /* being applied; [1]: without an error */
    struct histogram ranges[2];               /* looked up, once they might be; [1]: without an error */
    struct histogram lease_ttls;              /* in seconds, of leases that were granted */
    struct histogram hashes, revision_hashes; /* of the whole store; of the keys up to a revision */
    struct histogram snapshots;               /* views of the store for somebody who takes it as an image */
    struct histogram defragments;
    struct histogram compaction_slices; /* of the index: what waits meanwhile */
};

void core_times_init(struct core_times *times);

/* Of a request, or of an entry that holds one. 0 = none. */
unsigned core_kind_of_request(const ProtobufCMessageDescriptor *request);
unsigned core_kind_of_entry(const ProtobufCMessage *internal);
/* As etcd's metrics call it: "Put", "LeaseGrant". */
void core_kind_name(unsigned kind, char out[64]);

#endif
