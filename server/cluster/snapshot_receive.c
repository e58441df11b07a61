/* Saves a Raft snapshot from the leader to disk. */
#include "server/cluster/snapshot_receive.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "server/storage/incoming.h"
#include <stdio.h>
#include <stdlib.h>

/* Reading from the connection pauses while more than this is queued for the writer thread. */
#define WAITING_BYTES ((size_t)1 << 20)

struct snapshot_receive {
    struct loop_work work;
    struct peers *peers;
    struct peer_snapshot *snapshot; /* NULL: aborted */
    /* A copy of the Raft message, kept if the transfer is aborted while the file is being saved. */
    struct raft_message message;
    struct raft_message_owner owner;
    struct incoming *file;
    struct buffer waiting, writing;
    bool busy, paused, complete, saving;
    int error;
    const char *reason; /* of the error */
    uint64_t begun_ns;
};

/* --- on a pool thread --------------------------------------------------------------------------------------------- */

static void run(struct loop_work *work)
{
    struct snapshot_receive *in = container_of(work, struct snapshot_receive, work);
    in->error = incoming_write(in->file, buffer_bytes(&in->writing));
    if (in->error == 0 && in->saving) {
        uint64_t begun_ns = clock_monotonic_ns();
        in->error = incoming_save(in->file, false);
        histogram_observe(&in->peers->snapshot_syncs, clock_monotonic_ns() - begun_ns);
    }
    if (in->error != 0) {
        in->reason = incoming_reason(in->file);
    } else if (in->saving && FAILPOINT_FAILS(snapDBDirSyncError, NULL)) {
        in->error = ERR_IO;
        in->reason = error_text(ERR_IO);
    }
}

static void clean_up(struct loop_work *work)
{
    incoming_free(container_of(work, struct snapshot_receive, work)->file);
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
    char reason[512] = "";
    const int error = in->error;
    if (error != 0) {
        snprintf(reason, sizeof reason, "%s", in->reason);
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
    struct peers *peers = owner;
    struct snapshot_receive *in = mem_zalloc(sizeof *in);
    in->peers = peers;
    in->snapshot = snapshot;
    in->file = incoming_new(&peers->member->generation, snapshot->message->snapshot);
    in->begun_ns = clock_monotonic_ns();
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
