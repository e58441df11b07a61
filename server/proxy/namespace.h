/* --namespace: clients of the proxy see only the keys under a prefix, with the prefix removed. */
#ifndef SERVER_PROXY_NAMESPACE_H
#define SERVER_PROXY_NAMESPACE_H

#include "base/arena.h"
#include <protobuf-c/protobuf-c.h>

/* A request to KV or Watch: each key and the end of each range get the prefix. "\0", the end of all keys, becomes the end of the
 * prefix. */
void namespace_add_prefix(struct arena *arena, struct bytes prefix, ProtobufCMessage *request);
/* Removes the prefix from the keys in a KV, Watch or LeaseTimeToLive response. A lease's keys outside the namespace
 * are omitted. */
void namespace_strip_prefix(struct bytes prefix, ProtobufCMessage *answer);

#endif
