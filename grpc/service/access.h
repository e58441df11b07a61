/* Authorization of calls (mvcc.md "Auth"). The table in access_table.c lists what each method requires.
 * access_route wraps every method with that check, so no service sees an unauthorized call.
 *
 * The user comes from a token in the call's metadata or from the client certificate's Common Name. Key permissions
 * are checked when they take effect: for writes when the entry is applied, for reads when they are released to run.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_ACCESS_H
#define GRPC_SERVICE_ACCESS_H

#include "grpc/call.h"
#include "grpc/service/access_table.h"
#include "kv/auth/auth.h"

struct http1_request;
struct services;
struct server;

/* Whose token was the last that was found good, on which calls (call.alike), and when. */
struct access_bearer {
    uint64_t alike, at_ms, users_revision;
    struct buffer name;
    uint64_t revision; /* as auth_who has it */
};

/* Registers a service's methods, each behind its rule. A method without one is a CHECK. */
void access_route(struct services *services, struct server *server, const struct call_route *routes, size_t count,
                  void *service);
void access_free(struct services *services); /* when the server is gone */

/* Who makes this call, as this member knows it now; the name is the call's. {"", 0} while authentication is off, and for
 * who has not said so. 0 or ERR_INVALID_AUTH_TOKEN. */
int access_who(struct services *services, struct call *call, struct auth_who *who);
/* The same, and ERR_USER_EMPTY for nobody while authentication is on. */
int access_user(struct services *services, struct call *call, struct auth_who *who);
/* Whether the caller may see the names of all keys and clients: root, or anyone while authentication is disabled. */
bool access_sees_names(struct services *services, struct call *call);
/* The same for an HTTP request. has_api: whoever can connect to this port can also call the API on it. */
bool access_page_sees_names(struct services *services, const struct access_page *page,
                            const struct http1_request *request, bool has_api);
/* For the gateway, whose calls are for nobody's certificate: do certificates say who asks? owner: the services. */
bool access_by_certificate(void *owner);
/* What the client has shown, for another member that is to ask again who it is. NULL: nothing. */
const char *access_token_text(struct call *call);
/* Who it was when last found out: to take back what was done for a call whose token may be over by now. */
struct auth_who access_known(const struct services *services, const struct call *call);

#endif
