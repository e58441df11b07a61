/* Latency histograms of the core's work, for /metrics. No decision depends on them.
 *
 * Thread: the core's. */
#ifndef CORE_TIMES_H
#define CORE_TIMES_H

#include "base/containers/histogram.h"
#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

/* A request's kind is the index of its field in InternalRaftRequest's descriptor. 0 = no kind. */
#define CORE_KINDS 36
#define CORE_KIND_READ_TXN (CORE_KINDS - 1)

struct core_times {
    struct histogram requests[CORE_KINDS][2]; /* total latency; [1]: those that reached the log or were read */
    struct histogram entries[CORE_KINDS][2];  /* time to apply; [1]: those without an error */
    struct histogram ranges[2];               /* lookup time after the barrier; [1]: those without an error */
    struct histogram lease_ttls;              /* TTLs of granted leases, in seconds */
    struct histogram hashes, revision_hashes; /* hashes of the whole backend; of the keys up to a revision */
    struct histogram snapshots;               /* how long the views for snapshots stay open */
    struct histogram defragments;
    struct histogram compaction_slices; /* pauses for compacting the index */
};

void core_times_init(struct core_times *times);

/* The kind of a request type, or of the request in an InternalRaftRequest. 0 = none. */
unsigned core_kind_of_request(const ProtobufCMessageDescriptor *request);
unsigned core_kind_of_entry(const ProtobufCMessage *internal);
/* The kind's name in etcd's metrics, such as "Put" or "LeaseGrant". */
void core_kind_name(unsigned kind, char out[64]);

#endif
