/* Authorization of calls (mvcc.md "Auth"). One table in access.c lists what each method requires. service_route
 * wraps every method with that check, so no service sees an unauthorized call.
 *
 * The user comes from a token in the call's metadata or from the client certificate's Common Name. Key permissions
 * are checked when they take effect: for writes when the entry is applied, for reads when they are released to run.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_ACCESS_H
#define GRPC_SERVICE_ACCESS_H

#include "grpc/call.h"
#include "kv/auth/auth.h"

struct services;
struct server;

enum access {
    ACCESS_FREE,           /* nobody is asked who it is */
    ACCESS_BY_PERMISSIONS, /* by its keys or its user: when the entry is applied, when the read is made, or by each message */
    ACCESS_USER,           /* any user */
    ACCESS_ALARM,          /* any user for a question, ACCESS_ROOT for a change */
    ACCESS_ROOT,           /* the role `root`, as the whole cluster knows it when the call comes */
    ACCESS_LOCAL,          /* the role `root`, as this member knows it: for what only this member has and does */
};

struct access_rule {
    const char *method;
    enum access needs;
    int (*before)(const ProtobufCMessage *request); /* what etcd looks at first; the method refuses it itself */
};

/* Whose token was the last that was found good, on which calls (call.alike), and when. */
struct access_bearer {
    uint64_t alike, at_ms, users_revision;
    struct buffer name;
    uint64_t revision; /* as auth_who has it */
};

/* NULL: the list has no row for it. */
const struct access_rule *access_find(const char *method);

/* Registers a service's methods, each behind its rule. A method without one is a CHECK. */
void access_route(struct services *services, struct server *server, const struct call_route *routes, size_t count,
                  void *service);
void access_free(struct services *services); /* when the server is gone */

/* Who makes this call, as this member knows it now; the name is the call's. {"", 0} while authentication is off, and for
 * who has not said so. 0 or ERR_INVALID_AUTH_TOKEN. */
int access_who(struct services *services, struct call *call, struct auth_who *who);
/* The same, and ERR_USER_EMPTY for nobody while authentication is on. */
int access_user(struct services *services, struct call *call, struct auth_who *who);
/* For the gateway, whose calls are for nobody's certificate: do certificates say who asks? owner: the services. */
bool access_by_certificate(void *owner);
/* What the client has shown, for another member that is to ask again who it is. NULL: nothing. */
const char *access_token_text(struct call *call);
/* Who it was when last found out: to take back what was done for a call whose token may be over by now. */
struct auth_who access_known(const struct services *services, const struct call *call);

#endif
