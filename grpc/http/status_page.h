/* /status on the client and the metrics ports: how the cluster is, in one sentence, then the evidence. For browsers as
 * HTML, for curl as text, ?format=json as data. It needs no leader, no log and no disk: each member tells what it has in
 * memory, and the others are asked for that on their peer ports, for a second at most.
 *
 * However many ask: the members are asked once a second.
 *
 * Thread: the loop's. */
#ifndef GRPC_HTTP_STATUS_PAGE_H
#define GRPC_HTTP_STATUS_PAGE_H

#include "base/net/http/http1.h"
#include "core/health/vitals.h"
#include "grpc/service/observe/usage.h"

struct status_peer;

struct status_page {
    struct core *core; /* these are the owner's to set */
    struct core_env *env;
    struct services *services;
    struct server *server;
    struct vitals vitals;

    /* private */
    struct loop_timer second;
    struct list viewers; /* requests that wait for what is being gathered */
    struct arena arena;  /* of the overview */
    Kedgepb__Overview *overview;
    struct status_peer *peers;
    size_t peer_count, open;
    struct usage usage;
    bool gathering, using; /* using: usage is open */
    uint64_t gathered_ms;
};

/* The services are registered. From now on each second is noted. */
void status_page_start(struct status_page *page);
void status_page_stop(struct status_page *page); /* before services_close */

/* False if the path is another one. */
bool status_page(struct status_page *page, struct http1_request *request);
/* The same on the peer port, where other members ask how this one is. */
bool status_peer_page(struct status_page *page, struct http1_request *request);

#endif
