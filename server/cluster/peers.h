/* Connects the core to the peer transport (raft/peer/peer.h). It implements the core_env callbacks that send to
 * peers, and delivers their messages to the core. Peer connections follow the membership in the Raft log.
 *
 * Thread: the event loop. */
#ifndef SERVER_CLUSTER_PEERS_H
#define SERVER_CLUSTER_PEERS_H

#include "raft/peer/peer.h"
#include "server/member/member.h"

struct vitals;

struct peers {
    struct member *member;
    struct peer_transport *transport;
    struct tls *tls;       /* for connections to peers; NULL = none */
    struct vitals *vitals; /* receives peers' shutdown notices; may be NULL */
    uint64_t *known;       /* IDs added to the transport, ascending */
    size_t known_count;
    uint64_t *leaving; /* removed members that still get messages */
    size_t leaving_count;
    struct loop_timer farewell; /* disconnects the members in `leaving` */
    struct loop_timer advance;  /* checks soon after startup whether peers are reachable */
    unsigned advance_tries;
    void (*removed)(void *owner);
    void *owner;
    bool removal_logged;
    struct list snapshots;                              /* of outgoing_snapshot.node: snapshots being sent */
    struct histogram snapshot_syncs, snapshot_receives; /* received snapshots: sync time; total time */
};

/* Call after member_start. removed is called once if this member is removed from the cluster. */
void peers_start(struct peers *peers, struct member *member, void (*removed)(void *owner), void *owner);
/* Call after core_stopped. The next event loop iteration frees the connections. */
void peers_stop(struct peers *peers);

/* The voter that has been connected longest without interruption; 0 = none (limits.tsv "leader transfer timeout at
 * shutdown"). */
uint64_t peers_longest_connected(const struct peers *peers);

#endif
