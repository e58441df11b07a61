/* --force-new-cluster: a member whose cluster has permanently lost quorum continues alone, with all of its data
 * (wal.md, "Start-up order"). Entries that remove all other members (and add this one, if needed) are appended to
 * the WAL, and the whole log is marked as committed.
 *
 * etcd drops the entries after the last commit index that this member knew. kedge keeps them, because the lost
 * members may have committed and acknowledged them. The exception is an entry that removes this member and is not
 * known to be committed: the log is truncated before it. */
#ifndef SERVER_STARTUP_FORCE_NEW_H
#define SERVER_STARTUP_FORCE_NEW_H

#include "server/member.h"

/* The log and the store are open; the log must be reopened afterwards. The last entry that it appends starts a lineage
 * (kv/cluster/lineage.h) with this id, at this time. Exits if the member cannot form a cluster. */
void force_new_cluster(struct member *member, uint64_t lineage_id, int64_t wall_s);

#endif
