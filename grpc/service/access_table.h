/* The access table: one row for each entry point of a member, which says who may call it.
 *
 * Nothing is served without a row. A gRPC method without one stops the member at startup (access_route), and HTTP
 * requests are dispatched through the rows (grpc/http/endpoints.c). A gateway route calls a gRPC method, whose row
 * applies. tests/e2e/auth/access_test.py calls every row as every kind of caller. */
#ifndef GRPC_SERVICE_ACCESS_TABLE_H
#define GRPC_SERVICE_ACCESS_TABLE_H

#include "base/bytes.h"
#include <protobuf-c/protobuf-c.h>

/* --- gRPC methods ------------------------------------------------------------------------------------------------- */

enum access {
    ACCESS_FREE,           /* no credentials are needed */
    ACCESS_BY_PERMISSIONS, /* checked later by key or user: at apply, at the read, or for each message */
    ACCESS_USER,           /* any user */
    ACCESS_ALARM,          /* any user may list alarms; changes need ACCESS_ROOT */
    ACCESS_ROOT,           /* the role `root`, checked after a read barrier */
    ACCESS_LOCAL,          /* the role `root`, checked against local state; for member-local operations */
};

struct access_rule {
    const char *method;
    enum access needs;
    int (*before)(const ProtobufCMessage *request); /* validation that precedes auth; the method reports its error */
};

/* Returns NULL if the table has no row for the method. */
const struct access_rule *access_find(const char *method);

/* --- HTTP routes -------------------------------------------------------------------------------------------------- */

enum access_port { PORT_CLIENT = 1, PORT_METRICS = 2, PORT_PEER = 4 };

/* Who may call a route, among those who can connect to its port. */
enum access_callers {
    CALLERS_ANY,
    CALLERS_MEMBERS, /* requests with this cluster's id and the id of a known member */
    /* The handler checks these itself, because its refusals must be etcd's. */
    CALLERS_BY_METHOD, /* according to the row of the gRPC method */
    CALLERS_CLUSTER,   /* requests with this cluster's id and a compatible version */
    CALLERS_ROOT,      /* requests with root's token, while authentication is enabled */
};

/* Whether a response can name keys and clients, and which credentials show that the caller could read them through the
 * API. No credentials are needed while clients need none. Other callers get the response without the names. */
enum access_names {
    NAMES_NONE, /* kedge adds no names to this route */
    NAMES_IF_OPEN,
    NAMES_BY_CERTIFICATE,
    NAMES_BY_TOKEN_OR_CERTIFICATE,
};

enum access_handler {
    PAGE_HEALTH,
    PAGE_VERSION,
    PAGE_PEER_VERSION,
    PAGE_METRICS,
    PAGE_STATUS,
    PAGE_DEBUG_VARS,
    PAGE_GATEWAY,
    PAGE_ADD_SLASH,
    PAGE_MEMBERS,
    PAGE_PROMOTE,
    PAGE_HASH_KV,
    PAGE_LEASES,
    PAGE_DOWNGRADE,
    PAGE_PROBING,
    PAGE_RAFT,
    PAGE_VITALS,
    PAGE_BACKUP,
    PAGE_REPAIR,
    PAGE_FORWARD,
};

struct access_page {
    const char *path;   /* if it ends with '/', also every path below it */
    unsigned ports;     /* bits of enum access_port */
    const char *method; /* NULL: any, or the handler checks it */
    enum access_callers callers;
    enum access_names names;
    enum access_handler handler;
};

/* NULL: the port does not serve this path. */
const struct access_page *access_find_page(enum access_port port, struct bytes path);

#endif
