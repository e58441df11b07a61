/* The requests that a member sends to its peers while it repairs itself at startup (server/heal/peer_service.h answers
 * them). Every function blocks, makes one attempt at each suitable peer and never sleeps. The caller decides when to try
 * again. The process may be killed at any point: an unfinished download has a name that the next start removes. */
#ifndef SERVER_HEAL_PEER_CLIENT_H
#define SERVER_HEAL_PEER_CLIENT_H

#include "raft/types.h"
#include "server/startup/join.h"

struct peer_client;

enum peer_outcome {
    PEER_DONE,
    PEER_LATER, /* a peer did not answer, or cannot help yet; or this member's disk is full */
    PEER_NEVER, /* there are no other members, or all answered and none can help: etcd, an older kedge, --self-heal=off */
    PEER_REMOVED, /* peer_client_fetch only: the cluster has removed this member's ID */
};

struct peer_client_config {
    struct config *config;
    const char *snap_dir, *wal_dir;              /* must outlive the client */
    uint64_t member_id, cluster_id, fingerprint; /* as far as the member's files tell; 0 = unknown */
};

/* Collects peer URLs from --initial-cluster, --discovery-srv, the .snap files and the WAL's membership entries. Files
 * that cannot be read are skipped. Call it before the files are set aside. */
struct peer_client *peer_client_new(const struct peer_client_config *config);
void peer_client_free(struct peer_client *client); /* NULL is allowed */
/* More peer URLs: those of a readable database, and of the entries of a salvaged WAL (other entries are ignored). */
void peer_client_add_members(struct peer_client *client, const struct kv_member *members, size_t count);
void peer_client_add_entry(struct peer_client *client, const struct raft_entry *entry);

/* Why the last call did not return PEER_DONE, with each peer's reason. Valid until the next call. */
const char *peer_client_reason(const struct peer_client *client);

/* The cluster as its most advanced reachable member describes it. Valid until the next call. */
struct peer_cluster {
    struct join_cluster cluster;  /* member_id: self's, or 0 */
    const struct kv_member *self; /* the member with the configured ID, or else with one of this member's peer URLs */
    bool started;                 /* self has published its client URLs */
    bool quorum;                  /* a majority of the voters answered, so this is more than a stale member's view */
    bool awaited;                 /* quorum, and self is a learner that never started and has exactly these peer URLs */
    bool removed;                 /* a kedge peer says that the configured ID was removed */
    bool has_leader;              /* a kedge peer has a leader */
    size_t reachable, helpers;    /* the other members that answered; those of them that serve repairs */
};

/* Peers of a cluster with another ID than the configured one do not count. PEER_DONE, PEER_LATER if no peer answers, or
 * PEER_NEVER if no peer URL is known. To join when `awaited` is set, pass `cluster` to bootstrap_join. */
enum peer_outcome peer_client_look(struct peer_client *client, struct peer_cluster *out);

/* Valid until the client is freed or fetches again. */
struct peer_fetched {
    struct raft_position at;
    struct raft_conf_state conf;
    struct bytes v2_json; /* the data for snap_file_write */
    uint64_t from, bytes; /* the member that sent it; the file's size */
};

/* Downloads a snapshot at or above min_index to SNAP_DIR/INDEX.snap.db, where generation_build expects it. With PEER_DONE
 * the file is verified and durable. Followers are asked before the leader. Needs the member ID. */
enum peer_outcome peer_client_fetch(struct peer_client *client, uint64_t min_index, struct peer_fetched *out);

/* Asks a kedge peer to remove old_id and to add a learner with this member's peer URLs, unless any kedge peer has heard
 * from old_id recently. Safe to repeat, also after old_id was removed: so the caller must know that it was not an
 * operator who removed it. With PEER_DONE, out->awaited is true. PEER_NEVER if a member answers at this member's own
 * peer URLs. */
enum peer_outcome peer_client_replace(struct peer_client *client, uint64_t old_id, struct peer_cluster *out);

#endif
