/* The source address of connections to peers (feature gate SetMemberLocalAddr). Peers compare it with the SANs of this
 * member's certificate, so every event loop that connects to a peer must use it. */
#ifndef SERVER_CLUSTER_LOCAL_ADDRESS_H
#define SERVER_CLUSTER_LOCAL_ADDRESS_H

#include "base/net/address.h"
#include "server/config/config.h"

/* Finds the first advertised peer address that is numeric and neither loopback nor unspecified, and returns its host.
 * Returns NULL if there is none or the gate is off. */
const char *local_address_find(const struct config *config, struct address *out);

#endif
