/* Repairs the WAL of a running member in place. The member knows its term and vote, so it only has to wait until its
 * database has durably applied every entry that the damage may affect. It then starts a new log at that position. */
#ifndef CORE_REPAIR_WAL_REPAIR_H
#define CORE_REPAIR_WAL_REPAIR_H

#include "core/core.h"

/* Reports that the WAL is corrupt. `reason` names the file and offset, and is copied. A report during a repair is
 * ignored, and so is any report with --self-heal=off. Call it on the core's thread. */
void core_wal_damaged(struct core *core, const char *reason);

/* True from a report until the damaged segments have been replaced. */
bool core_wal_repairing(const struct core *core);

#endif
