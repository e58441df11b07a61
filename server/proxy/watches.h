/* Watch coalescing in the gRPC proxy. Identical watches (same range, filters and auth token) share one upstream
 * watch.
 *
 * Each watch starts with its own upstream watch, so that the member checks permissions, the start revision and
 * compaction. When an identical upstream watch is not ahead of it, it joins that one and cancels its own. A watch
 * gets its own upstream watch again, from its current revision, if its client is slow or its member is lost. Clients
 * see what a member would send: each event once and in order, with the watch IDs that they chose.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_WATCHES_H
#define SERVER_PROXY_WATCHES_H

#include "base/containers/keymap.h"
#include "grpc/call.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "server/proxy/members.h"

/* The caller zeroes this struct and sets members and prefix. It must outlive its calls. */
struct watches {
    struct members *members;
    struct bytes prefix; /* --namespace; empty = none */
    struct keymap kinds; /* of struct kind: groups of identical watches */
    size_t watchers, upstreams;
    uint64_t shared; /* event messages that coalescing saved the members */
    struct metrics_source source;
};

void watches_init(struct watches *watches, struct metrics_endpoint *page);
/* Handles a new Watch stream. */
void watches_open(struct watches *watches, struct call *call);

#endif
