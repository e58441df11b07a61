/* Read and write counts per key group since the process started. Every member counts all writes as it applies them
 * once it is ready, and the reads that it serves itself. The counts are in memory only.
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
    /* The table of groups is bounded. This changes whenever some of these counts may have been dropped; 0 = never. */
    uint64_t resets;
};

struct traffic;
struct traffic *traffic_new(uint64_t seed); /* seeds the hash table of groups */
void traffic_free(struct traffic *traffic);

/* These do nothing if `traffic` is NULL. */
void traffic_wrote(struct traffic *traffic, struct bytes key, size_t bytes);
void traffic_read(struct traffic *traffic, struct bytes key, uint64_t bytes);
void traffic_forget_writes(struct traffic *traffic);
/* Sums the groups with this prefix (with `direct`, only this group). False if the prefix is finer than a group. */
bool traffic_of(const struct traffic *traffic, struct bytes prefix, bool direct, struct traffic_counts *out);

/* The group with the most writes since the last call, and their number; empty if there were none. The name is valid
 * until the next read or write is counted. */
struct bytes traffic_busiest(struct traffic *traffic, uint64_t *writes);
/* The same for the group with the most bytes written since the last call. */
struct bytes traffic_heaviest(struct traffic *traffic);

/* A key's group: its first `skip` bytes plus the next `parts` path segments; parts 0 = the default described above. If
 * the key has fewer segments, the group ends at its last slash, and *direct is set: the key is in no subgroup. */
struct bytes traffic_group(struct bytes key, size_t skip, unsigned parts, bool *direct);

#endif
