/* Redirects non-canonical paths such as "//health", "/v3/./kv/range" and "/v3" with status 307, as Go's HTTP server,
 * and therefore etcd, does. */
#ifndef GRPC_GATEWAY_CLEAN_PATH_H
#define GRPC_GATEWAY_CLEAN_PATH_H

#include "base/net/http/http1.h"

/* If the path has empty, "." or ".." segments, redirects to the normalized path and returns true. */
bool clean_path_redirect(struct http1_request *request);
/* Redirects the client to this path, keeping the request's query string. */
void clean_path_send(struct http1_request *request, const char *path);

#endif
