/* Checks that a backend and a WAL belong to the same history: the WAL must contain the backend's last applied entry
 * and everything after it. Otherwise entries would be lost or applied twice. Callers check this before they build a
 * member (core/member/assemble.h), and refuse to start on a mismatch. */
#ifndef CORE_MEMBER_HISTORY_H
#define CORE_MEMBER_HISTORY_H

#include "core/job.h"
#include "kv/kv.h"
#include "raft/wal/wal.h"

enum history {
    HISTORY_ONE,              /* they belong together */
    HISTORY_LOG_BEGINS_ABOVE, /* entries behind the last applied one are missing */
    HISTORY_LOG_ENDS_BELOW,   /* the store has applied what the log does not have */
    HISTORY_OTHER_RESTORE,    /* the store was restored from a backup, and this isn't the log that was made with it */
    HISTORY_OTHER_TERM,       /* the last applied entry has another term in the log */
    HISTORY_OTHER_ENTRY,      /* the log has another entry at a position that was applied */
};

enum history history_check(const struct kv *kv, const struct wal_contents *log, struct wal *wal);

/* Where a received image is installed at a start: the same as the jobs CORE_INSTALL and CORE_PLACE. */
struct history_snapshots {
    int (*build)(struct history_snapshots *snapshots,
                 struct core_install *install); /* ERR_ABSENT: there is no such image */
    int (*place)(struct history_snapshots *snapshots, const struct core_install *install);
};

/* The log may say that an image was taken over while the store is still the one before it: the process ended between
 * the two (core/install.c). What it would have done is done now, and *kv replaced; the old one is closed, with its
 * backend. 0 also if there is nothing to do, or no image: history_check then tells what is wrong. */
int history_take_snapshot(struct kv **kv, const struct wal_contents *log, struct history_snapshots *snapshots);

#endif
