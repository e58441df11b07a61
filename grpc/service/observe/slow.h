/* Logs slow requests with etcd's messages and fields, at most one line of each kind per second. The first is logged
 * at once, then the slowest of those that followed, with their count. Without that limit, a stalled disk would cause
 * thousands of redundant lines.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_SLOW_H
#define GRPC_SERVICE_OBSERVE_SLOW_H

#include "base/net/loop.h"
#include "grpc/call.h"

struct slow_request;

struct slow_line {
    uint64_t limit_ns; /* set by the owner: slower requests are logged */

    /* private */
    struct loop *loop;
    struct loop_timer quiet; /* runs after each line, and suppresses further ones */
    uint64_t others;         /* slow requests since the last line */
    struct slow_request *slowest;
    void (*print)(const struct slow_line *line, const struct slow_request *request, uint64_t others);
};

struct slow {
    struct slow_line apply; /* "apply request took too long": reads and writes */
    struct slow_line unary; /* "request stats": every unary call */
    struct slow_line trace; /* "trace": gets, puts, txns and compactions; its limit is fixed, as in etcd */
    uint64_t applied;       /* number of requests that exceeded apply.limit_ns */
};

void slow_init(struct slow *slow, struct loop *loop);
/* For server_options.observe. */
void slow_observe(struct slow *slow, const struct call *call, enum grpc_code code, struct bytes text,
                  size_t sent_bytes);
void slow_close(struct slow *slow); /* logs the lines that are still pending */

#endif
