/* Handles a --force-new-cluster that has taken effect before. It is either a forgotten flag or a second failover, and
 * silent peers do not show which. So only --repeat-force-new-cluster makes it take effect again. */
#ifndef SERVER_STARTUP_FORCE_FLAG_H
#define SERVER_STARTUP_FORCE_FLAG_H

#include "server/member/member.h"

/* Applies --repeat-force-new-cluster. Call it before the start procedure. Exits on failure. */
void force_flag_rearm(struct member *member);
/* Call it if the start procedure has ignored the flag. Logs a warning, and exits later if the member finds no peer.
 * is_waived: as start_force_is_waived. The member then keeps waiting for its peers. */
void force_flag_ignored(struct member *member, bool is_waived);

#endif
