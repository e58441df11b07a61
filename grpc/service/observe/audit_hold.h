/* --audit-strict: a change is acknowledged only after its audit record is written. While the audit log is not
 * writable, new changes are rejected. A change already in progress fails with an error that says it was applied, and
 * its record is kept until it can be written.
 *
 * This works for every service: the call's call_ops are replaced by a wrapper that holds the response back.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_AUDIT_HOLD_H
#define GRPC_SERVICE_OBSERVE_AUDIT_HOLD_H

#include "grpc/service/services.h"

/* Called when a unary call arrives. Returns false if it has rejected the call. */
bool audit_admit(const struct services *services, struct call *call, const ProtobufCMessage *request);

/* Releases the responses whose records end at or before `safe`, an offset like audit.end. `broken` says why the log is
 * not writable, or is NULL. It must stay valid until the next call. */
void audit_mark_written(struct audit *audit, uint64_t safe, const char *broken);

#endif
