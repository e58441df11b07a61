/* The HTTP endpoints of the peer port (peer.md "Endpoints", http.tsv port "peer"), except the Raft transport, which
 * is in raft/peer/peer.h.
 *
 * Thread: event loop only. */
#ifndef GRPC_HTTP_PEER_ENDPOINTS_H
#define GRPC_HTTP_PEER_ENDPOINTS_H

#include "base/net/http/http1.h"
#include "core/core.h"

#define PEER_LEASES_BODY_BYTES 65536 /* longest body of /leases…: 413 above it (limits.tsv) */

void peer_endpoints_cluster_id(struct core *core,
                               struct http1_request *request); /* adds X-Etcd-Cluster-Id to the answer */
/* The X-Etcd-Cluster-Id of the request is this cluster's. absent: the result when it is not sent. */
bool peer_endpoints_same_cluster(struct core *core, const struct http1_request *request, bool absent);
/* For CALLERS_MEMBERS. False: the request is not from a member of this cluster, and was refused. */
bool peer_endpoints_admit_member(struct core *core, struct http1_request *request);

void peer_members(struct core *core, struct http1_request *request);
void peer_promote(struct core *core, struct http1_request *request);
void peer_downgrade_enabled(struct core *core, struct http1_request *request);
void peer_probing(struct http1_request *request);

/* peer_lease.c: questions that a follower passes on to the leader */
void peer_lease_renew(struct core *core, struct http1_request *request);
void peer_lease_time_to_live(struct core *core, struct http1_request *request);

/* peer_hash.c: the comparison of members' hashes */
void peer_hash_kv(struct core *core, struct http1_request *request);

#endif
