/* Tells the operator of a member that has no quorum to turn to what a restore would bring back. */
#ifndef SERVER_STARTUP_RESTORE_HINT_H
#define SERVER_STARTUP_RESTORE_HINT_H

#include "core/start/start.h"
#include "server/member.h"

/* Logs the state that --backup-dir reaches, what would be lost, and the command. Reads the destination's listing and
 * manifests. */
void restore_hint_log(struct member *member, const struct start *start);

#endif
