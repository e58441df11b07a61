/* Connects the core to the peer transport (raft/peer/peer.h). It implements the core_env callbacks that send to
 * peers, and delivers their messages to the core. Peer connections follow the membership in the Raft log.
 *
 * Thread: the event loop. */
#ifndef SERVER_CLUSTER_PEERS_H
#define SERVER_CLUSTER_PEERS_H

#include "raft/peer/peer.h"
#include "server/member.h"

struct peers {
    struct member *member;
    struct peer_transport *transport;
    uint64_t *known; /* members that the transport was given, ascending */
    size_t known_count;
    uint64_t *leaving; /* members that were removed and are still spoken to */
    size_t leaving_count;
    struct loop_timer farewell; /* their end */
    struct loop_timer advance;  /* looks whether others are reached, soon after the start */
    unsigned advance_tries;
    void (*removed)(void *owner);
    void *owner;
    bool removal_told;
    struct list images;                              /* of image_out.node: on their way to others */
    struct histogram image_syncs, snapshot_receives; /* of images that came: synced; from the first byte to the name */
    uint64_t lacking_since_ms; /* the leader speaks of entries that the log lacks; 0 = it does not */
};

/* After member_start. removed: this member is no member any more, it stops for good (once). */
void peers_start(struct peers *peers, struct member *member, void (*removed)(void *owner), void *owner);
/* After core_stopped. One more turn of the loop frees the connections. */
void peers_stop(struct peers *peers);

/* The member that this one reaches without interruption for the longest, among voters; 0 = none (limits.tsv "leader
 * transfer timeout at shutdown"). */
uint64_t peers_longest_connected(const struct peers *peers);

#endif
