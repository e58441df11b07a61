/* The one place where a write that was applied reaches history and the audit log, whichever service proposed it.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_WRITE_RECORD_H
#define GRPC_SERVICE_OBSERVE_WRITE_RECORD_H

#include "grpc/service/services.h"

/* Starts to record the writes that no call waits for. */
void write_record_start(struct services *services);

/* Call it first in the `done` callback of a call's proposal. */
void write_record_done(struct services *services, struct call *call, const struct core_request *request, int error);
/* The call no longer waits for its proposal, which may still be applied. */
void write_record_abandoned(struct services *services, const struct call *call, const struct core_request *request);

#endif
