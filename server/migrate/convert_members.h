/* Checks that the membership in an etcd database matches its WAL. kedge, like etcd 3.6 and later, trusts the
 * database. etcd 3.5 before 3.5.26 trusted the v2 store instead, and its database could still list a removed member,
 * or list a promoted voter as a learner. Using such a database would produce wrong quorums. */
#ifndef SERVER_MIGRATE_CONVERT_MEMBERS_H
#define SERVER_MIGRATE_CONVERT_MEMBERS_H

#include "kv/backend/backend.h"
#include "raft/wal/wal.h"

/* `index` is the database's last applied entry. `log` is the contents of wal_dir; it must include that entry, and
 * its checkpoint must not be later. Returns 0, or ERR_INVALID or a read error with a heap-allocated *reason. */
int convert_members_check(struct backend_read *backend, uint64_t index, const struct wal_contents *log,
                          const char *wal_dir, char **reason);

#endif
