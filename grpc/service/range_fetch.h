/* Loads the records of ranges and of unsynced watchers that are not in memory. A libuv worker thread waits for the disk,
 * so the event loop does not. */
#ifndef GRPC_SERVICE_RANGE_FETCH_H
#define GRPC_SERVICE_RANGE_FETCH_H

#include "grpc/service/services.h"

struct range_fetch;
/* Call it after KV_COLD. done(owner) is called in a later event loop iteration; reading the range can then continue. */
struct range_fetch *range_fetch_start(struct services *services, struct kv_range *range, void (*done)(void *owner),
                                      void *owner);
/* Cancels a pending fetch, so that `done` is not called. Call it before kv_range_end. NULL is allowed. */
void range_fetch_cancel(struct range_fetch *fetch);

/* Called each iteration. Starts the fetch of the history that unsynced watchers wait for, as services->history_fetch. */
void range_fetch_history(struct services *services);

#endif
