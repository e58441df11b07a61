/* A member that is to join a running cluster, and was started as one that begins a new one first: nobody has spoken to
 * it, and what it left can never be of use. It must not stand in the way when the mistake is mended. */
#ifndef SERVER_STARTUP_FAILED_BOOTSTRAP_H
#define SERVER_STARTUP_FAILED_BOOTSTRAP_H

#include "server/member.h"

/* With --initial-cluster-state=existing, a log and an open store. True: the log held nothing but who was to begin the
 * cluster, or what a cluster of this member alone writes without clients, and the one that runs awaits this member
 * under another id. Both are removed, there is a new empty store. */
bool failed_bootstrap_remove(struct member *member);

#endif
