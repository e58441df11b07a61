/* Saves a Raft snapshot from the leader to disk. */
#include "server/cluster/snapshot_receive.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "base/os/atomic_file.h"
#include "base/os/deferred_unlink.h"
#include "base/os/pinned_dir.h"
#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Reading from the connection pauses while more than this is queued for the writer thread. */
#define WAITING_BYTES ((size_t)1 << 20)

struct snapshot_receive {
    struct loop_work work;
    struct peers *peers;
    struct peer_snapshot *snapshot; /* NULL: aborted */
    /* A copy of the Raft message, kept if the transfer is aborted while the file is being saved. */
    struct raft_message message;
    struct raft_message_owner owner;
    int file;
    off_t written, settled; /* bytes written; bytes flushed to disk */
    struct buffer waiting, writing;
    bool busy, paused, complete, saving;
    int error; /* errno of the first failure */
    uint64_t begun_ns;
    char temporary[512], final[512];
};

/* --- on a pool thread --------------------------------------------------------------------------------------------- */

static int save(struct snapshot_receive *in)
{
    uint64_t begun_ns = clock_monotonic_ns();
    bool synced = fsync(in->file) == 0;
    histogram_observe(&in->peers->snapshot_syncs, clock_monotonic_ns() - begun_ns);
    bool saved = synced && atomic_file_commit(-1, in->temporary, in->final, ATOMIC_FILE_REPLACE) == 0;
    if (saved && FAILPOINT_FAILS(snapDBDirSyncError, NULL)) {
        return EIO;
    }
    return saved ? 0 : errno;
}

static void run(struct loop_work *work)
{
    struct snapshot_receive *in = container_of(work, struct snapshot_receive, work);
    if (in->file < 0) {
        in->file = pinned_dir_open(in->temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        in->error = in->file < 0 ? errno : 0;
    }
    if (in->error == 0) {
        in->error = write_all(in->file, buffer_bytes(&in->writing));
        in->written += (off_t)in->writing.len;
    }
    if (in->error == 0 && in->written - in->settled >= WRITEBACK_BYTES) {
        in->error = writeback_file(in->file, in->settled, in->written);
        in->settled = in->written;
    }
    if (in->error == 0 && in->saving) {
        in->error = save(in);
    }
}

static void clean_up(struct loop_work *work)
{
    struct snapshot_receive *in = container_of(work, struct snapshot_receive, work);
    if (in->file >= 0) {
        close(in->file);
    }
    deferred_unlink(in->temporary);
}

static void cleaned_up(struct loop_work *work)
{
    struct snapshot_receive *in = container_of(work, struct snapshot_receive, work);
    buffer_free(&in->waiting);
    buffer_free(&in->writing);
    raft_message_owner_free(&in->owner);
    free(in);
}

/* --- on the event loop -------------------------------------------------------------------------------------------- */

static void queue(struct snapshot_receive *in, void (*work)(struct loop_work *), void (*after)(struct loop_work *))
{
    in->work = (struct loop_work){.run = work, .done = after};
    loop_work_start(in->peers->member->loop, &in->work);
}

static void end(struct snapshot_receive *in)
{
    queue(in, clean_up, cleaned_up);
}

static void go_on(struct snapshot_receive *in);

/* Passes the snapshot message to Raft once the file has its final name. The core installs or deletes the file. */
static void pass_to_raft(struct peers *peers, const struct raft_message *message)
{
    core_step(peers->member->core, message);
    loop_again(peers->member->loop);
}

static void done(struct snapshot_receive *in)
{
    struct peer_snapshot *snapshot = in->snapshot;
    struct peers *peers = in->peers;
    char reason[128] = "";
    int error = 0;
    if (in->error != 0) {
        error = in->error == ENOSPC ? ERR_DISK_FULL : ERR_IO;
        snprintf(reason, sizeof reason, "%s", strerror(in->error));
    } else {
        histogram_observe(&peers->snapshot_receives, clock_monotonic_ns() - in->begun_ns);
        pass_to_raft(peers, snapshot->message);
    }
    if (error == ERR_DISK_FULL) {
        core_snapshot_does_not_fit(peers->member->core);
    }
    in->snapshot = NULL;
    end(in);
    peer_snapshot_done(snapshot, error, error == 0 ? NULL : reason);
}

static void ran(struct loop_work *work)
{
    struct snapshot_receive *in = container_of(work, struct snapshot_receive, work);
    in->busy = false;
    in->writing.len = 0;
    if (in->snapshot == NULL) {
        if (in->saving && in->error == 0 && in->peers->transport != NULL) {
            pass_to_raft(in->peers, &in->message);
        }
        end(in);
    } else if (in->error != 0 || in->saving) {
        done(in);
    } else {
        go_on(in);
    }
}

static void go_on(struct snapshot_receive *in)
{
    if (in->busy) {
        return;
    }
    if (in->waiting.len > 0 || in->complete) {
        struct buffer swap = in->writing;
        in->writing = in->waiting;
        in->waiting = swap;
        in->busy = true;
        in->saving = in->complete;
        queue(in, run, ran);
    }
    if (in->paused && in->waiting.len < WAITING_BYTES) {
        in->paused = false;
        peer_snapshot_more(in->snapshot);
    }
}

int snapshot_receive_begin(void *owner, struct peer_snapshot *snapshot)
{
    static unsigned number;
    struct peers *peers = owner;
    struct snapshot_receive *in = mem_zalloc(sizeof *in);
    in->peers = peers;
    in->snapshot = snapshot;
    in->file = -1;
    in->begun_ns = clock_monotonic_ns();
    snprintf(in->temporary, sizeof in->temporary, "%s/tmp%u.snap.db", peers->member->snap_dir, number++);
    snprintf(in->final, sizeof in->final, "%s/%016" PRIx64 ".snap.db", peers->member->snap_dir,
             snapshot->message->snapshot.index);
    snapshot->state = in;
    return 0;
}

bool snapshot_receive_data(void *owner, struct peer_snapshot *snapshot, struct bytes data)
{
    (void)owner;
    struct snapshot_receive *in = snapshot->state;
    buffer_append(&in->waiting, data.data, data.len);
    in->paused = in->waiting.len >= WAITING_BYTES;
    bool more = !in->paused;
    go_on(in);
    return more;
}

void snapshot_receive_finish(void *owner, struct peer_snapshot *snapshot)
{
    (void)owner;
    struct snapshot_receive *in = snapshot->state;
    in->complete = true;
    go_on(in);
}

void snapshot_receive_abort(void *owner, struct peer_snapshot *snapshot)
{
    (void)owner;
    struct snapshot_receive *in = snapshot->state;
    in->snapshot = NULL;
    if (!in->busy) {
        end(in);
    } else if (in->saving) {
        raft_message_copy(&in->message, &in->owner, snapshot->message);
    }
}
