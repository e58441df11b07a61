/* Decides whether two members with the same cluster ID may talk to each other. The transport and the simulators share
 * this rule.
 *
 * Any thread. */
#ifndef RAFT_PEER_IDENTITY_H
#define RAFT_PEER_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

/* In both fields 0 means unknown, as it is for etcd members. Unknown conflicts with nothing. */
struct peer_identity {
    uint64_t history;     /* see core_history */
    uint64_t fingerprint; /* of the data that the cluster started from; known before the first commit */
};

/* The histories decide if both are known, and otherwise the fingerprints do. */
bool peer_identities_conflict(struct peer_identity a, struct peer_identity b);

#endif
