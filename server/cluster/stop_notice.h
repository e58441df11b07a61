/* Announces a clean stop to the peers, so that their diagnosis can tell a planned restart from a crash. This is best
 * effort: etcd and older releases of kedge respond with 404, and a peer that is slow to respond is skipped.
 *
 * A leader sends the notice after its leadership transfer, and forwards proposals to the new leader while it waits. A
 * peer that has responded has normally heard of the new term, so it sends no more proposals to this member.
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

/* Calls `done` once, within a second. If no peer is connected, calls it before returning. */
void stop_notice_send(struct stop_notice *notice, struct peers *peers, void (*done)(void *owner), void *owner);

#endif
