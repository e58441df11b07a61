/* Watches of the proxy's clients. Those that are equal (same range, same filters, same token) come to share one at a member.
 *
 * Each begins as its own, so that it is the member who says who may watch what, from which revision on, and what is compacted. Once
 * another one like it is not ahead, it goes on with that one, and its own ends. Whoever is slow to read goes on by itself
 * again from where it is; and so does everybody whose member was lost. Clients see what a member would have told them: each event
 * once and in order, with the ids that they chose.
 *
 * Thread: the loop's. */
#ifndef SERVER_PROXY_WATCHES_H
#define SERVER_PROXY_WATCHES_H

#include "base/containers/keymap.h"
#include "grpc/call.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "server/proxy/members.h"

/* Zeroed, then members and prefix filled in; to outlive its calls. */
struct watches {
    struct members *members;
    struct bytes prefix; /* --namespace; empty = none */
    struct keymap kinds; /* of struct kind: what is equal */
    size_t watchers, upstreams;
    uint64_t shared; /* events' messages that a member did not have to send */
    struct metrics_source source;
};

void watches_init(struct watches *watches, struct metrics_endpoint *page);
/* A call of Watch. */
void watches_open(struct watches *watches, struct call *call);

#endif
