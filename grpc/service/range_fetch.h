/* Loads the records of a range that are not in memory. A libuv worker thread waits for the disk, so the event loop
 * does not. */
#ifndef GRPC_SERVICE_RANGE_FETCH_H
#define GRPC_SERVICE_RANGE_FETCH_H

#include "grpc/service/services.h"

struct range_fetch;
/* After KV_COLD. done(owner) comes in a later turn; then the range can be read on. */
struct range_fetch *range_fetch_start(struct services *services, struct kv_range *range, void (*done)(void *owner),
                                      void *owner);
/* Before the range ends, if done has not come: it won't. NULL is allowed. */
void range_fetch_cancel(struct range_fetch *fetch);

#endif
