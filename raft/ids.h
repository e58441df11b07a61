/* Member and cluster IDs as etcd computes them (peer.md "Identities"): the first 8 bytes of a SHA-1, big-endian. */
#ifndef RAFT_IDS_H
#define RAFT_IDS_H

#include <stddef.h>
#include <stdint.h>

/* The ID of a member of the initial cluster: a hash of its peer URLs, which this function sorts, and the token. */
uint64_t ids_member(const char *const *peer_urls, size_t count, const char *token);

/* The ID of a member that is added later. The hash also covers the time, as a decimal number. */
uint64_t ids_member_added(const char *const *peer_urls, size_t count, const char *token, int64_t unix_seconds);

/* The cluster ID: a hash of the member IDs, which this function sorts. */
uint64_t ids_cluster(const uint64_t *member_ids, size_t count);

#endif
