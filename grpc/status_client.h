/* Recognizes a client that only asks for the cluster's status, from the first bytes of its connection.
 *
 * A member that is not ready must not respond to other clients, not even with its HTTP/2 settings: gRPC load balancers
 * would take that for a usable connection. So the decision cannot wait for a gRPC request. */
#ifndef GRPC_STATUS_CLIENT_H
#define GRPC_STATUS_CLIENT_H

#include "base/bytes.h"

/* `kedgectl status` sends this HTTP/2 setting, which other servers ignore (RFC 9113, 6.5.2), and this metadata. */
#define STATUS_CLIENT_SETTING 0xf6b5
#define STATUS_CLIENT_METADATA "kedge-status"

/* kedgectl adds this to a login if it has one endpoint, and can therefore use a token that no other member knows. */
#define LOCAL_LOGIN_METADATA "kedge-local-login"

#define HTTP2_PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

/* Returns true if the bytes contain that setting, or if their first request is for /status or a path below it. A false
 * result may become true with more bytes. */
bool status_client_detect(struct bytes first);

#endif
