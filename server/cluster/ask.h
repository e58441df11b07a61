/* Blocking HTTP requests to other members' peer ports, for a member that is starting and serves nothing yet. */
#ifndef SERVER_CLUSTER_ASK_H
#define SERVER_CLUSTER_ASK_H

#include "base/net/http/http1_parse.h"
#include "server/config/config.h"

/* One request and its result. The caller zeroes it and sets at least url and path. */
struct ask_request {
    const char *url, *path;
    const char *headers; /* extra header lines, each ending in "\r\n"; NULL = none */
    const char *body;    /* sent with POST; NULL = use GET */
    /* If set, receives the body of a 200 response as it arrives, and `answer` stays empty. Returns NULL, or an error
     * that aborts the request. The timeout then applies to each idle period, not to the whole request. */
    const char *(*receive)(void *arg, struct bytes data);
    void *arg;

    /* The result, in the arena. */
    bool over;
    const char *failure; /* NULL: a complete response with status 200 */
    bool untrusted;      /* the failure is that one side refused the other's certificate */
    bool timed_out;      /* the failure is a timeout, or an unreachable host */
    int status;          /* 0: no complete response */
    struct bytes answer;
    struct http1_header *answer_headers;
    size_t answer_header_count;
};

/* Sends all requests in parallel, so that the timeouts of dead members overlap. Returns when all have finished, or as
 * soon as `enough` (which may be NULL) returns true for a result. */
void ask_peers(const struct config *c, struct arena *arena, struct ask_request *requests, size_t count,
               uint64_t timeout_ms, bool (*enough)(const struct ask_request *request));

/* The value of a response header; empty if there is none. */
struct bytes ask_header(const struct ask_request *request, const char *name);
/* A response header parsed as a hexadecimal number; 0 if it is absent or malformed. */
uint64_t ask_number(const struct ask_request *request, const char *name);

#endif
