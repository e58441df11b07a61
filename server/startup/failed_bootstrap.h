/* Handles a member that should have joined a running cluster but was first started with --initial-cluster-state=new.
 * No peer has talked to it, so its data is useless. That data must not block the next start once the flag is
 * corrected. */
#ifndef SERVER_STARTUP_FAILED_BOOTSTRAP_H
#define SERVER_STARTUP_FAILED_BOOTSTRAP_H

#include "server/member.h"

/* With --initial-cluster-state=existing, a log and an open store. True: the log held nothing but who was to begin the
 * cluster, or what a cluster of this member alone writes without clients, and the one that runs awaits this member
 * under another id. Both are removed, there is a new empty store. */
bool failed_bootstrap_remove(struct member *member);

#endif
