/* Checks that a backend and a WAL belong together: the WAL must contain the backend's last applied entry
 * and everything after it. Otherwise entries would be lost or applied twice. Callers check this before they build a
 * member (core/member/assemble.h), and refuse to start on a mismatch. */
#ifndef CORE_MEMBER_WAL_MATCH_H
#define CORE_MEMBER_WAL_MATCH_H

#include "core/job.h"
#include "kv/kv.h"
#include "raft/wal/wal.h"

enum wal_match {
    WAL_MATCH_OK,               /* they belong together */
    WAL_MATCH_LOG_BEGINS_ABOVE, /* the WAL lacks the entries that follow the last applied one */
    WAL_MATCH_LOG_ENDS_BELOW,   /* the backend has applied entries that the WAL lacks */
    WAL_MATCH_OTHER_RESTORE,    /* the backend was restored, but the WAL is not the one from that restore */
    WAL_MATCH_OTHER_TERM,       /* the last applied entry has another term in the log */
    WAL_MATCH_OTHER_ENTRY,      /* the log has another entry at a position that was applied */
};

enum wal_match wal_match_check(const struct kv *kv, const struct wal_contents *log, struct wal *wal);

/* Installs a received snapshot at startup. The functions do the same as the jobs CORE_INSTALL and CORE_PLACE. */
struct wal_match_snapshots {
    int (*build)(struct wal_match_snapshots *snapshots,
                 struct core_install *install); /* ERR_ABSENT if the snapshot file is missing */
    int (*place)(struct wal_match_snapshots *snapshots, const struct core_install *install);
};

/* Finishes an interrupted snapshot installation (core/install.c), in which the WAL records a snapshot that the backend
 * does not have yet. Replaces *kv, and closes the old one with its backend. Also returns 0 if there is nothing to do,
 * or if the snapshot file is missing; wal_match_check then reports the mismatch. */
int wal_match_take_snapshot(struct kv **kv, const struct wal_contents *log, struct wal_match_snapshots *snapshots);

#endif
