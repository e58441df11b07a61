/* /status on the client and metrics ports: a one-sentence health summary of the cluster, followed by details.
 * Browsers get HTML, curl gets text, and ?format=json returns JSON. It needs no leader, Raft log or disk: each
 * member reports from memory, and the others are queried on their peer ports with a timeout of one second.
 *
 * The members are queried at most once per second, however many requests arrive, and once more for the first caller
 * who may see the names of keys and clients.
 *
 * Thread: event loop only. */
#ifndef GRPC_HTTP_STATUS_PAGE_H
#define GRPC_HTTP_STATUS_PAGE_H

#include "base/net/http/http1.h"
#include "core/health/vitals.h"
#include "grpc/service/observe/largest_group.h"
#include "grpc/service/observe/usage.h"

struct status_peer;

struct status_page {
    struct core *core; /* the owner sets the public fields */
    struct core_env *env;
    struct services *services;
    struct server *server;
    struct vitals vitals;
    struct largest_group largest;

    /* private */
    struct loop_timer second;
    struct list viewers; /* requests that wait for the overview */
    struct arena arena;  /* holds the overview */
    Kedgepb__Overview *overview;
    struct status_peer *peers;
    size_t peer_count, open;
    struct usage usage;
    bool gathering, using; /* using: `usage` is being collected */
    bool has_names;        /* the overview has, or will have, the tables of keys and clients */
    uint64_t gathered_ms;
};

/* Starts to sample the health stats once per second. Call it after the services are registered. */
void status_page_start(struct status_page *page);
void status_page_stop(struct status_page *page); /* before services_close */

/* Serves /status and the guides below it. sees_names: the caller may see the names of keys and clients.
 * can_log_in: this port serves the Authenticate route and accepts its tokens. */
void status_page(struct status_page *page, struct http1_request *request, bool sees_names, bool can_log_in);
/* On the peer port: this member's health stats, for another member's page. */
void status_peer_endpoint(struct status_page *page, struct http1_request *request, bool sees_names);

#endif
