/* Redirects non-canonical paths such as "//health", "/v3/./kv/range" and "/v3" with status 307, as Go's HTTP server,
 * and therefore etcd, does. */
#ifndef GRPC_GATEWAY_CLEAN_PATH_H
#define GRPC_GATEWAY_CLEAN_PATH_H

#include "base/net/http/http1.h"

/* True: the path has empty, "." or ".." parts, and the request was answered with the path without them. */
bool clean_path_redirect(struct http1_request *request);
/* Sends the caller on to this path, with the query of the request. */
void clean_path_send(struct http1_request *request, const char *path);

#endif
