/* The HTTP endpoints of the peer port (peer.md "Endpoints", http.tsv port "peer"), except the Raft transport, which
 * is in raft/peer/peer.h.
 *
 * Thread: event loop only. */
#ifndef GRPC_HTTP_PEER_ENDPOINTS_H
#define GRPC_HTTP_PEER_ENDPOINTS_H

#include "base/net/http/http1.h"
#include "core/core.h"

#define PEER_LEASES_BODY_BYTES 65536 /* longer /leases… bodies get status 413 (limits.tsv) */

void peer_endpoints_cluster_id(struct core *core,
                               struct http1_request *request); /* adds X-Etcd-Cluster-Id to the response */
/* Returns true if the request's X-Etcd-Cluster-Id is this cluster's ID. Returns `absent` if the header is missing. */
bool peer_endpoints_same_cluster(struct core *core, const struct http1_request *request, bool absent);
/* Enforces CALLERS_MEMBERS. If the request is not from a member of this cluster, rejects it and returns false. */
bool peer_endpoints_admit_member(struct core *core, struct http1_request *request);

void peer_members(struct core *core, struct http1_request *request);
void peer_promote(struct core *core, struct http1_request *request);
void peer_downgrade_enabled(struct core *core, struct http1_request *request);
void peer_probing(struct http1_request *request);

/* peer_lease.c: requests that a follower forwards to the leader */
void peer_leases(struct core *core, struct http1_request *request);

/* peer_hash.c: the comparison of members' hashes */
void peer_hash_kv(struct core *core, struct http1_request *request);

#endif
