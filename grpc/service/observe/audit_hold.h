/* --audit-strict: a change is answered when its line is where it belongs. One whose line would not get there is refused
 * before it is made; one that was under way already ends with an error that says that it was made, and its line is kept
 * until it can be written.
 *
 * The call's transport is told the answer later, whatever service gives it: what a change has in the place of its
 * call_ops keeps the answer until then.
 *
 * Thread: the loop's. */
#ifndef GRPC_SERVICE_OBSERVE_AUDIT_HOLD_H
#define GRPC_SERVICE_OBSERVE_AUDIT_HOLD_H

#include "grpc/service/services.h"

/* A unary call comes in. False: it was refused. */
bool audit_admit(const struct services *services, struct call *call, const ProtobufCMessage *request);

/* The log has all lines up to this place (struct audit, end); broken: why it takes no more of them, NULL = it does. Text
 * that lives until the next call. */
void audit_settle(struct audit *audit, uint64_t safe, const char *broken);

#endif
