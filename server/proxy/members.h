/* The endpoints to which the gRPC proxy forwards requests.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_MEMBERS_H
#define SERVER_PROXY_MEMBERS_H

#include "grpc/client/client.h"

/* The delay before a stream that has lost its member is opened again. Members may refuse every stream at once. */
#define MEMBERS_RETRY_DELAY_MS 100

struct members {
    struct client *client; /* for new calls; replaced when the membership changes */
    struct loop *loop;
    struct client_options options; /* what it points to must outlive this struct */
    uint64_t interval_ms;
    struct loop_timer timer;
    struct arena urls; /* holds the current endpoints */
};

void members_open(struct members *members, struct loop *loop, const struct client_options *options);
/* Refreshes the endpoints periodically from the cluster's member list. */
void members_follow(struct members *members, uint64_t interval_ms);
/* True if a stream that ended with this status has lost its member, and can continue on another one. */
bool members_is_loss(enum grpc_code code, const char *text);
/* True if a member has refused a reopened stream during what may be an election, so that it is worth another try.
 * *since_ms is the time of the first such refusal. Set it to 0 whenever a member serves the stream. */
bool members_may_be_electing(const struct members *members, const char *text, uint64_t *since_ms);

#endif
