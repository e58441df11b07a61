/* Orders a role's permissions as etcd does. They are sorted by key only, so a key and the same key as a prefix
 * compare equal, and their order decides which one the next grant changes. The order must therefore match what Go's
 * sort.Sort makes of a sorted list with the new permission appended. That sort is unstable for 13 to 49 elements. */
#ifndef KV_AUTH_ORDER_H
#define KV_AUTH_ORDER_H

#include "kv/auth.pb-c.h"

/* Sorts the permissions. All but the last must already be in order. */
void auth_order(Authpb__Permission **permissions, size_t count);

#endif
