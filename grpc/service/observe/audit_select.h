/* Decides which calls and writes the audit log records at each level, and finds the keys that they name. */
#ifndef GRPC_SERVICE_OBSERVE_AUDIT_SELECT_H
#define GRPC_SERVICE_OBSERVE_AUDIT_SELECT_H

#include "grpc/service/observe/audit.h"

#define AUDIT_KEYS_NAMED 8

/* The keys that a request names, including those in both branches of a txn. */
struct audit_named {
    struct {
        struct bytes key, end;
    } keys[AUDIT_KEYS_NAMED]; /* the first AUDIT_KEYS_NAMED of `count` */
    size_t count, operations;
    bool keyed; /* it is a Range, Put, DeleteRange or Txn */
    bool writes, deletes;
    bool quiet; /* all keys that it can write are under AUDIT_QUIET */
};

/* Both fill `named` if they return true. `request` is NULL if the call ended before it was decoded. */
bool audit_selects_call(enum audit_level level, const struct call *call, const ProtobufCMessage *request,
                        struct audit_named *named);
bool audit_selects_write(enum audit_level level, const Etcdserverpb__InternalRaftRequest *request,
                         struct audit_named *named);

#endif
