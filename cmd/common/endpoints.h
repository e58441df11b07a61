/* Helpers for commands that query each endpoint separately: list the endpoints, create a client for one of them, and
 * send a request to all of them. */
#ifndef CMD_COMMON_ENDPOINTS_H
#define CMD_COMMON_ENDPOINTS_H

#include "cmd/common/session.h"

/* The number of the session's endpoints. */
size_t endpoints_count(const struct session *s);
/* Whether two endpoints differ at most in their scheme. */
bool endpoints_same(const char *a, const char *b);
/* Returns NULL or an error message. A list that is not linearizable needs no leader. */
const char *endpoints_list_members(struct session *s, bool linearizable, Etcdserverpb__MemberListResponse **out);
/* Stores a member's client URLs in `out`, except those that must not get the session's credentials (client_may_use),
 * and returns their number. If that leaves none, the first one is kept, so that calls to it fail with the reason. */
size_t endpoints_of_member(const struct session *s, const Etcdserverpb__Member *member, const char **out);
/* Opens the session and returns a NULL-terminated list: the endpoints on the command line or, with --cluster, the
 * client URLs of all members. Returns 0, and the caller must end the session; or prints an error and returns an exit
 * status. */
int endpoints_open(struct session *s, struct cli_call *call, const char *const **out, size_t *count);
/* Creates a client for one endpoint with the session's settings. The caller frees it. */
struct client *endpoints_client(const struct session *s, const char *endpoint);

/* The result from one endpoint. Each endpoint has its own thread, so the timeouts of dead endpoints overlap. */
struct endpoint_result {
    const char *endpoint;
    const char *error;          /* NULL if there is a response */
    enum grpc_code code;        /* the gRPC status of the first call */
    ProtobufCMessage *response; /* in the arena */
    uint64_t took_ns;
    struct arena arena; /* owned by this result */
};

struct endpoint_request {
    struct session_call what;
    const ProtobufCMessage *request;
    const ProtobufCMessageDescriptor *type;
    /* Called on the endpoint's thread after the call, while the client is still connected. May be NULL. */
    void (*then)(const struct session *s, struct client *client, struct endpoint_result *answer);
    bool at_once; /* fail immediately if an endpoint is unreachable, instead of waiting for it to start */
};

/* Sends the request to all endpoints. The results are in endpoint order; free them with endpoints_free. */
struct endpoint_result *endpoints_ask(struct session *s, const char *const *endpoints, size_t count,
                                      const struct endpoint_request *query);
void endpoints_free(struct endpoint_result *answers, size_t count);

/* The error in a status that says why the member cannot serve, or NULL. */
const char *endpoint_refusal(const Etcdserverpb__StatusResponse *status);

#endif
