/* An in-process watch for services that wait for key changes (locks and elections). It has the same guarantees as a
 * client's Watch stream: events arrive in order, none is lost, and a slow watcher catches up from history.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_LOCAL_WATCH_H
#define GRPC_SERVICE_LOCAL_WATCH_H

#include "grpc/service/services.h"
#include "kv/watch/watch.h"

struct local_watch {
    /* Delivers one response as a client would get it, including "created" responses. The response is valid until the
     * function returns. The function may close and free the watch. */
    void (*on_response)(struct local_watch *watch, const Etcdserverpb__WatchResponse *response);

    /* private */
    struct service_watcher watcher;
    struct service_task task;
    struct services *services;
    struct watch_stream *stream; /* NULL: not open */
    struct watch_out out;
    bool ready, held;
    bool *gone; /* set during a delivery; *gone becomes true if the watch is closed */
};

/* The watch must be zeroed, with on_response set. The request's bytes are copied. */
void local_watch_open(struct local_watch *watch, struct services *services, const struct watch_request *request);
/* While the watch is held, no further responses are pulled from the hub. */
void local_watch_hold(struct local_watch *watch, bool held);
/* No effect if the watch is not open. */
void local_watch_close(struct local_watch *watch);

#endif
