/* Logs what a restore from backup would recover, for a member that cannot be repaired from a quorum. */
#ifndef SERVER_STARTUP_RESTORE_HINT_H
#define SERVER_STARTUP_RESTORE_HINT_H

#include "core/start/start.h"
#include "server/member/member.h"

/* Logs the latest state that --backup-dir can restore, what would be lost, and the restore command. Reads the
 * destination's listing and manifests. */
void restore_hint_log(struct member *member, const struct start *start);

#endif
