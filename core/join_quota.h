/* Keeps a new member's storage quota from stopping the cluster's writes, as one member's NOSPACE alarm would.
 *
 * When a new member's database nears its quota, the member asks the other voters for theirs, and enforces the largest.
 * If its own is too small, a learner refuses to become a voter. A voter keeps voting, because the quorum may need it.
 * A voter keeps its own quota if the data fits it and most voters have no larger one.
 *
 * A member is new for the whole run if it started without data, on a rebuilt database or as a learner. Nothing is stored,
 * so a member that is near its quota once it has caught up counts too: it may have been restarted during its join.
 *
 * Thread: the core's. */
#ifndef CORE_JOIN_QUOTA_H
#define CORE_JOIN_QUOTA_H

#include "core/core.h"

/* NULL, or why this member's quota is too small: a clause in the arena, which starts with STORAGE_QUOTA_TOO_SMALL. */
const char *core_quota_error(const struct core *core, struct arena *arena);

#endif
