/* --experimental-enable-grpc-logging: a line for each message of each call, as etcd's proxy writes them. Who logs in with which
 * password stands in none.
 *
 * Thread: the loop's. */
#ifndef SERVER_PROXY_CALL_LOG_H
#define SERVER_PROXY_CALL_LOG_H

#include "grpc/call.h"

void call_log_enable(void);
void call_log_request(const struct call *call, const ProtobufCMessage *message);
void call_log_answer(const struct call *call, const struct call_part *parts, size_t count);

#endif
