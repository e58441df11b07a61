/* Announces a clean stop to the peers, so that their diagnosis can tell a planned restart from a crash. This is best
 * effort: etcd and older releases of kedge respond with 404, and a peer that is slow to respond is skipped.
 *
 * Thread: the event loop. */
#ifndef SERVER_CLUSTER_STOP_NOTICE_H
#define SERVER_CLUSTER_STOP_NOTICE_H

#include "server/cluster/peers.h"

struct stop_notice {
    struct peer_call *calls;
    size_t pending;
    void (*done)(void *owner);
    void *owner;
};

/* Calls `done` once, within 250 ms. If no peer is connected, calls it before returning. */
void stop_notice_send(struct stop_notice *notice, struct peers *peers, void (*done)(void *owner), void *owner);

#endif
