/* One scrub: a thread that reads the database and then the WAL from disk, at a limited speed, until it finishes or
 * finds corruption. It repairs nothing, and reports corruption only if a second attempt confirms it. */
#ifndef SERVER_SCRUB_PASS_H
#define SERVER_SCRUB_PASS_H

#include "base/mailbox.h"
#include "base/net/loop.h"
#include "kv/backend/lmdb/backend_lmdb_scrub.h"
#include "raft/wal/wal.h"

enum scrub_result { SCRUB_CLEAN, SCRUB_DATABASE_CORRUPT, SCRUB_WAL_CORRUPT, SCRUB_FAILED };

struct scrub_pass {
    /* The owner zeroes the struct and sets these. */
    struct loop *loop; /* woken when scrub_pass_poll has work to do */
    struct wal *wal;
    int64_t revision;          /* the current revision */
    uint64_t database_bytes;   /* bytes in use */
    const char *scrubbed_path; /* this file is touched if the scrub finds nothing */

    /* Readable at any time. */
    _Atomic uint64_t checked_bytes, total_bytes;

    /* Valid once the pass has ended. */
    enum scrub_result result;
    char reason[512];
    bool cached; /* reads went through the page cache (base/os/direct_file.h) */

    /* private */
    pthread_t thread;
    struct mailbox box; /* carries `lent`; closed to stop the thread */
    struct list lent;
    struct backend_read *read;
    atomic_bool wants_read, ended;
};

/* Starts the thread. If that fails, sets result to SCRUB_FAILED and returns false. */
bool scrub_pass_start(struct scrub_pass *pass);
/* Call in each event loop iteration, with the current backend. It opens read transactions for the thread; an open one
 * keeps a replaced backend from being closed. Returns true once the pass has ended. */
bool scrub_pass_poll(struct scrub_pass *pass, struct backend *backend);
/* Cancels the pass unless it has ended, and waits for the thread. */
void scrub_pass_stop(struct scrub_pass *pass);

#endif
