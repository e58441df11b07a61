/* Serves /kedge/repair/ on the peer port to members that repair themselves (server/repair/peer_protocol.h).
 *
 * Thread: the event loop. */
#ifndef SERVER_REPAIR_PEER_SERVICE_H
#define SERVER_REPAIR_PEER_SERVICE_H

#include "server/repair/etcd_probe.h"
#include "server/repair/peer_upload.h"

struct peer_service {
    struct member *member;
    struct peer_upload *upload; /* at most one, because the backend has only two views */
    struct etcd_probe etcd_probe;
};

void peer_service_start(struct peer_service *self, struct member *member);
/* Call when the member stops serving clients, before the core stops. */
void peer_service_stop(struct peer_service *self);
/* For pages_delegate; owner is the service. */
bool peer_service_handle(void *owner, struct http1_request *request);

#endif
