/* Converts a data directory of etcd 3.5, 3.6 or 3.7. Only the database changes: the bbolt file member/snap/db is
 * converted to kedge's format. kedge uses etcd's format for the WAL and the checkpoint files, so the member continues
 * where etcd stopped. It keeps its IDs, its place in the cluster and the WAL entries that are not yet applied.
 *
 * At every step, `db` is a complete database from which the WAL continues. After a crash, its first bytes tell which
 * format it has.
 *
 *   1. Take flock(EX) on `db`, as etcd does. This excludes a running etcd and another conversion.
 *   2. Remove the leftovers of an earlier attempt: db.tmp.etcd, and any db.etcd.* that is a hard link to `db`.
 *   3. Read `db`, and reject it if kedge cannot use it. Nothing has changed so far.
 *   4. Build db.tmp.etcd from it (snapshot/install.h), which reads every page and record, and sync it. After a crash
 *      up to here, `db` is still etcd's and the next start begins again.
 *   5. Reopen the new file and verify all pages and checksums. Compare its position, members and version with the WAL,
 *      and reject it on a mismatch. Close the file.
 *      If etcd has v2 keys, save them to member/v2-keys.INDEX.json and log a warning (convert_v2.h).
 *   6. link(db, db.etcd.POSITION) and sync the directory. A crash here has the same effect as in step 4.
 *      With --migrate-disable-auth, append the entry of `auth disable` to the WAL. A second one does no harm.
 *   7. rename(db.tmp.etcd, db). After a crash here, `db` is either etcd's (as in step 4) or kedge's (done).
 *   8. Sync the directory. Only then does the member open `db` and write to it.
 *
 * The original is never modified or removed. It remains as member/snap/db.etcd.POSITION, where POSITION is the index of
 * its last entry in 16 hexadecimal digits (followed by .2, .3 and so on if the name is taken). Neither kedge nor etcd
 * reads it, and it lacks later writes. To roll back to etcd, use `kedgeutl export`, which includes them.
 *
 * Thread: the startup thread, before any other exists. */
#ifndef SERVER_MIGRATE_CONVERT_H
#define SERVER_MIGRATE_CONVERT_H

#include "raft/wal/wal.h"

struct convert_config {
    const char *snap_dir, *db_path; /* DIR/member/snap, and db in it */
    const char *backend_path;       /* the target of step 7: db_path, except with --etcd-readable */
    const char *wal_dir;
    bool disable_auth; /* --migrate-disable-auth (convert_auth.h) */
    /* Durably appends a committed entry to the WAL. Returns 0, or an error with a heap-allocated *reason. */
    int (*append)(void *arg, struct raft_entry *entry, char **reason);
    void *arg;
};

/* Is the file an etcd database? False if it is missing or unreadable; the code that opens it reports that. */
bool convert_is_needed(const char *db_path);

/* Converts the database and logs progress. `log` is the contents of the WAL. Returns 0, or an error with the cause
 * and the fix in *reason (heap-allocated). A directory that is rejected stays unchanged. */
int convert_backend(const struct convert_config *config, const struct wal_contents *log, char **reason);

#endif
