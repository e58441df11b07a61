/* Handles a member that should have joined a running cluster but was first started with --initial-cluster-state=new.
 * No peer has talked to it, so its data is useless. That data must not block the next start once the flag is
 * corrected. */
#ifndef SERVER_STARTUP_FAILED_BOOTSTRAP_H
#define SERVER_STARTUP_FAILED_BOOTSTRAP_H

#include "server/member.h"

/* Applies with --initial-cluster-state=existing, a WAL and an open database. Returns true if the WAL held only the
 * initial membership (or what a one-member cluster writes without clients) and the running cluster expects this
 * member under another ID. The WAL and the database are then removed, and a new empty database is opened. */
bool failed_bootstrap_remove(struct member *member);

#endif
