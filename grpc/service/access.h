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

/* Caches the user of the last valid token, with the calls (call.alike) and the time for which the result holds. */
struct access_bearer {
    uint64_t alike, at_ms, users_revision;
    struct buffer name;
    uint64_t revision; /* as in auth_who */
};

/* Registers a service's methods, each guarded by its access rule. A method without a rule fails a CHECK. */
void access_route(struct services *services, struct server *server, const struct call_route *routes, size_t count,
                  void *service);
void access_free(struct services *services); /* call it after server_free */

/* Identifies the caller from this member's current auth state. who->name lives as long as the call. *who is {"", 0} if
 * authentication is disabled or the call has no credentials. Returns 0 or ERR_INVALID_AUTH_TOKEN. */
int access_who(struct services *services, struct call *call, struct auth_who *who);
/* Like access_who, but returns ERR_USER_EMPTY for an anonymous call while authentication is enabled. */
int access_user(struct services *services, struct call *call, struct auth_who *who);
/* Whether the caller may see the names of all keys and clients: root, or anyone while authentication is disabled. */
bool access_sees_names(struct services *services, struct call *call);
/* Like access_sees_names, for an HTTP request. has_api: any client that can connect to this port can call the API. */
bool access_page_sees_names(struct services *services, const struct access_page *page,
                            const struct http1_request *request, bool has_api);
/* For gateway.by_certificate: returns true if client certificates identify users. `owner` is the struct services. */
bool access_by_certificate(void *owner);
/* The call's token, or NULL. It is for forwarding to another member, which authenticates the client again. */
const char *access_token_text(struct call *call);
/* The call's last authenticated user, without checking the token again. For calls whose token may have expired. */
struct auth_who access_known(const struct services *services, const struct call *call);

/* The certificate's common name if it identifies the user, which it never does on the gateway. data NULL = none. */
struct bytes access_certificate_name(const struct services *services, const struct call *call);

#endif
