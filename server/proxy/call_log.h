/* --experimental-enable-grpc-logging: logs one line for each gRPC message, as etcd's proxy does. Credentials are
 * never logged.
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_CALL_LOG_H
#define SERVER_PROXY_CALL_LOG_H

#include "grpc/call.h"

void call_log_enable(void);
void call_log_request(const struct call *call, const ProtobufCMessage *message);
void call_log_response(const struct call *call, const struct call_part *parts, size_t count);

#endif
