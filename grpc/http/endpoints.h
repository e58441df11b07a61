/* Serves the plain HTTP routes of the client, metrics and peer ports (http.tsv). A request reaches a handler only
 * through its row in the access table. CORS and the host whitelist apply on the client port. */
#ifndef GRPC_HTTP_ENDPOINTS_H
#define GRPC_HTTP_ENDPOINTS_H

#include "base/net/http/http1.h"
#include "core/core.h"
#include "grpc/service/access_table.h"

/* A handler in another module. It returns false if it does not know the path. */
struct pages_delegate {
    bool (*handle)(void *owner, struct http1_request *request); /* NULL = disabled */
    void *owner;
};

struct pages {
    struct core *core;
    struct services *services;
    enum access_port port;
    bool has_api; /* any client that can connect to this port can also call the API on it */
    struct metrics_endpoint *metrics;
    struct status_page *status;
    const char *const *cors; /* allowed origins on the client port; "*" = all */
    size_t cors_count;
    const char *const *hosts; /* allowed hosts on the client port; "*" or none = all */
    size_t host_count;
    struct pages_delegate gateway, backup, repair, forward, raft;
    struct pages_delegate raft_take; /* for requests whose bodies are streamed */
};

/* For http1_options.handle and http1_options.take; owner is a struct pages. */
void endpoints_handle(void *owner, struct http1_request *request);
bool endpoints_take(void *owner, struct http1_request *request);

#endif
