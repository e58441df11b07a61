/* Read and write counts per key group since the process started. Every member counts all writes as it applies them,
 * and the reads that it serves itself. The counts are in memory only.
 *
 * A group is the first two path segments of a key, such as "/registry/pods/". If the second has a dot, as Kubernetes
 * API groups do, it is the first three: "/registry/kyverno.io/admissionreports/". */
#ifndef KV_USAGE_TRAFFIC_H
#define KV_USAGE_TRAFFIC_H

#include "base/bytes.h"

/* Slashes beyond this many bytes of a key do not start a group. That bounds the names in every table of groups. */
#define TRAFFIC_NAME_MAX 512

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
