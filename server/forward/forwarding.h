/* While a member cannot serve (core_refusal), it forwards its clients' calls to the peer port of one that can.
 * cluster.md, "Forwarding client calls", has the design.
 *
 * Thread: the event loop. */
#ifndef SERVER_FORWARD_FORWARDING_H
#define SERVER_FORWARD_FORWARDING_H

#include "server/forward/targets.h"

struct forwarding {
    struct services_forwarder hooks;
    struct services *services;
    bool clients_use_tls, closed;
    struct forward_targets targets; /* as the sender */
    struct forward_permits permits; /* as the receiver */
    struct core_request catch_up;   /* a linearizable read, which shows that this member has recovered */
    bool catching_up;
    struct list waiting, running; /* of forwarded_call.node */
    size_t held_bytes;            /* the memory that the long unary responses may use */
};

void forwarding_start(struct forwarding *forwarding, struct services *services, struct peers *peers,
                      bool clients_use_tls);
/* For pages.forward: serves the requests for permits and their confirmations. */
bool forwarding_handle_peer_request(void *owner, struct http1_request *request);
/* Call it with services_stop. Calls that wait for a lock or an election fail, as they do in the services. */
void forwarding_stop(struct forwarding *forwarding);
void forwarding_close(struct forwarding *forwarding); /* after the clients are gone, and before peers_stop */

#endif
