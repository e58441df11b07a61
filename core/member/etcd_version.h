/* Finds the oldest etcd that can start on a stopped member's data, and prepares the WAL for it.
 *
 * etcd exits when it finds a cluster version above its own in the database, in the newest .snap file, or in an entry
 * after that checkpoint. It checks such entries even if the database has already applied them, so after a downgrade the
 * checkpoint must be later than the entry that once set the higher version. etcd 3.5 also reads its membership from the
 * .snap file and not from the database. */
#ifndef CORE_MEMBER_ETCD_VERSION_H
#define CORE_MEMBER_ETCD_VERSION_H

#include "kv/backend/backend.h"
#include "raft/wal/wal.h"

struct etcd_version {
    unsigned minor;   /* etcd 3.MINOR and later can start on the data */
    bool downgrading; /* a downgrade is enabled */
    bool unapplied;   /* the WAL has a version change or a snapshot that the database lacks, which may change `minor` */
};

/* Reads the WAL as wal_verify does, and fills *log. Returns 0, or an error of wal_verify or of the backend. */
int etcd_version_find(struct backend_read *backend, const struct wal_config *wal, struct wal_contents *log,
                      struct etcd_version *out, char **reason);

/* Saves a checkpoint at the database's last entry, with the membership and the cluster version as of that entry. The
 * WAL's commit index must cover it. Does nothing if `newest`, the index of the WAL's newest checkpoint, is later.
 * Returns 0, or an error with a heap-allocated *reason. */
int etcd_version_checkpoint(struct backend_read *backend, struct wal *wal, uint64_t newest, const struct wal_fs *fs,
                            const char *snap_dir, char **reason);

#endif
