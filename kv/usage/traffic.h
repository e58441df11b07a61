/* Who writes and who reads, by groups of keys, counted since the process started. Every member counts all writes, as it
 * applies them, and the reads that it has answered itself. It is in no hash and goes with the process.
 *
 * A group is what keys begin with, up to the second part of their path: "/registry/pods/"; up to the third where the
 * second has a dot, as the API groups of Kubernetes have: "/registry/kyverno.io/admissionreports/". */
#ifndef KV_USAGE_TRAFFIC_H
#define KV_USAGE_TRAFFIC_H

#include "base/bytes.h"

struct traffic_counts {
    uint64_t writes, written_bytes, reads, read_bytes;
};

struct traffic;
struct traffic *traffic_new(uint64_t seed); /* of the hash of groups' names */
void traffic_free(struct traffic *traffic);

/* NULL counts nothing. */
void traffic_wrote(struct traffic *traffic, struct bytes key, size_t bytes);
void traffic_read(struct traffic *traffic, struct bytes key, uint64_t bytes);
/* All groups that begin with this; direct: the one of this name. False: traffic is not told apart that finely. */
bool traffic_of(const struct traffic *traffic, struct bytes prefix, bool direct, struct traffic_counts *out);

/* The group that was written to most often since this was asked last, and how often; empty if there was nothing. Valid
 * until something is counted. */
struct bytes traffic_busiest(struct traffic *traffic, uint64_t *writes);

/* The group of a key: so many parts of what stands behind the first `skip` bytes; parts 0 = as above. It ends with the
 * key's last slash if there are fewer: then the key lies in it directly, and *direct is true. */
struct bytes traffic_group(struct bytes key, size_t skip, unsigned parts, bool *direct);

#endif
