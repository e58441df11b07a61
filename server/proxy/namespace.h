/* --namespace: clients of the proxy see only the keys under a prefix, with the prefix removed. */
#ifndef SERVER_PROXY_NAMESPACE_H
#define SERVER_PROXY_NAMESPACE_H

#include "base/arena.h"
#include <protobuf-c/protobuf-c.h>

enum namespace_rule {
    NAMESPACE_REFUSE,
    NAMESPACE_UNCHANGED,
    NAMESPACE_TRANSLATE /* with the two functions below */
};

/* The rule for a gRPC method, such as "/etcdserverpb.KV/Range". An unknown method is refused. */
enum namespace_rule namespace_rule_of(const char *path);

/* Adds the prefix to each key, range end, lock name and election name. "\0", the end of all keys, becomes the end of
 * the prefix. */
void namespace_add_prefix(struct arena *arena, struct bytes prefix, ProtobufCMessage *request);
/* Removes the prefix from the keys and names in a response. A lease's keys outside the namespace are omitted. */
void namespace_strip_prefix(struct bytes prefix, ProtobufCMessage *answer);

#endif
