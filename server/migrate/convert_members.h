/* Checks that the membership in an etcd database matches its WAL. kedge, like etcd 3.6 and later, trusts the
 * database. etcd 3.5 before 3.5.26 trusted the v2 store instead, and its database could still list a removed member,
 * or list a promoted voter as a learner. Using such a database would produce wrong quorums. */
#ifndef SERVER_MIGRATE_CONVERT_MEMBERS_H
#define SERVER_MIGRATE_CONVERT_MEMBERS_H

#include "kv/backend/backend.h"
#include "raft/wal/wal.h"

/* `index`: the last entry that the store has. `log`: what stands in wal_dir; it reaches to that entry, and its
 * checkpoint is not above. 0, or ERR_INVALID, or what reading failed with, and then a heap text in *reason. */
int convert_members_check(struct backend_read *store, uint64_t index, const struct wal_contents *log,
                          const char *wal_dir, char **reason);

#endif
