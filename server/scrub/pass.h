/* One scrub: a thread that reads the database and then the WAL from the disk, at a limited pace, until it has read all or
 * finds corruption. It only reads, and it reports a finding only if a second attempt has the same result. */
#ifndef SERVER_SCRUB_PASS_H
#define SERVER_SCRUB_PASS_H

#include "base/mailbox.h"
#include "base/net/loop.h"
#include "kv/backend/lmdb/backend_lmdb_scrub.h"
#include "raft/wal/wal.h"

enum scrub_result { SCRUB_CLEAN, SCRUB_DATABASE_CORRUPT, SCRUB_WAL_CORRUPT, SCRUB_FAILED };

struct scrub_pass {
    /* The owner zeroes the struct and sets these. */
    struct loop *loop; /* is woken when scrub_pass_poll has something to do */
    struct wal *wal;
    int64_t revision;          /* the current one */
    uint64_t database_bytes;   /* in use */
    const char *scrubbed_path; /* this file is touched if the scrub finds nothing */

    /* At any time. */
    _Atomic uint64_t checked_bytes, total_bytes;

    /* When the pass has ended. */
    enum scrub_result result;
    char reason[512];
    bool cached; /* base/os/direct_file.h */

    /* private */
    pthread_t thread;
    struct mailbox box; /* carries `lent`; closed to stop the thread */
    struct list lent;
    struct backend_read *read;
    atomic_bool wants_read, ended;
};

/* False, with SCRUB_FAILED, if the system refuses the thread. */
bool scrub_pass_start(struct scrub_pass *pass);
/* Call it in each turn, with the backend that is in use. A backend is not closed while it has a reader, so the thread gets
 * its reads from here. Returns true once the pass has ended. */
bool scrub_pass_poll(struct scrub_pass *pass, struct backend *backend);
/* Cancels the pass unless it has ended, and waits for the thread. */
void scrub_pass_stop(struct scrub_pass *pass);

#endif
