/* --force-new-cluster: a member whose cluster has lost its quorum for good goes on alone, with all that it has (wal.md,
 * "Start-up order"). Its log gets the entries that remove all others (and, if need be, add it), and all of it is
 * committed by decree.
 *
 * etcd drops what is above the commit index that this member knew of. kedge keeps it: the members that are lost may
 * have committed and acknowledged it. Only before an entry that removes this member the log ends, if it isn't known to
 * be committed. */
#ifndef SERVER_STARTUP_FORCE_NEW_H
#define SERVER_STARTUP_FORCE_NEW_H

#include "server/member.h"

/* The log and the store are open; the log must be reopened afterwards. The last entry that it appends starts a lineage
 * (kv/cluster/lineage.h) with this id, at this time. Exits if the member cannot form a cluster. */
void force_new_cluster(struct member *member, uint64_t lineage_id, int64_t wall_s);

#endif
