/* Finds the members to which this one can forward calls. While it is active, it keeps asking each other member for a
 * permit (permits.h), and has a gRPC client for the peer port of those that give one.
 *
 * Thread: the event loop. */
#ifndef SERVER_FORWARD_TARGETS_H
#define SERVER_FORWARD_TARGETS_H

#include "grpc/client/client.h"
#include "server/cluster/peers.h"
#include "server/forward/permits.h"

#define FORWARD_WINDOW_BYTES (1u << 20) /* also what this member buffers for a client that stops reading a stream */

struct forward_target {
    struct list node;
    struct forward_targets *targets;
    struct peer_call probe; /* probe.to is the member's ID */
    uint64_t probed_ms;     /* when the outstanding probe began; 0 = there is none */
    uint64_t confirmed_ms;  /* when the last successful probe began */
    struct client *client;
    bool ready;  /* the owner clears this when a call shows otherwise; the next probe decides again */
    bool secure; /* all of its peer URLs use TLS */
};

struct forward_targets {
    /* Set by the owner. */
    struct peers *peers;
    uint64_t timeout_ms;                                /* of a probe */
    uint64_t late_ms;                                   /* after this time, a probe counts as late */
    bool recovered;                                     /* this member serves again */
    bool (*on_round)(struct forward_targets *targets);  /* before each round of probes; false stops them */
    void (*on_change)(struct forward_targets *targets); /* `ready` or `searching` may have changed */

    char secret[FORWARD_SECRET_CHARS + 1]; /* "" unless it is active */
    struct list members;                   /* of forward_target.node */
    struct forward_target *current;
    struct loop_timer timer;
    unsigned rounds;
    bool searching; /* it has just become active, and some member has not responded yet */
};

void forward_targets_start(struct forward_targets *targets); /* no effect if it is active */
void forward_targets_stop(struct forward_targets *targets);  /* cancels the clients' calls; no effect unless active */
/* The member for the next call, or NULL. */
struct forward_target *forward_targets_pick(struct forward_targets *targets, bool needs_tls);
/* Whether its probe is late, although another member has responded to a newer one. An election delays all of them. */
bool forward_target_lags(const struct forward_target *target);
/* Responds to FORWARD_CONFIRM_PATH. */
void forward_targets_confirm(const struct forward_targets *targets, struct http1_request *request);

#endif
