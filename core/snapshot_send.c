/* Sends snapshots to followers that are too far behind. Raft names the follower, the backend provides a view of
 * everything applied so far, and the host sends it (core_env.send_snapshot). */
#include "core/core_impl.h"

#include "base/canary.h"
#include "base/check.h"

struct snapshot {
    struct core_view view; /* must be first: the host frees the whole struct through this view */
    struct raft_message message;
};

static void dropped(struct core_view *view)
{
    free(container_of(view, struct snapshot, view));
}

static void open_view(struct core *core, struct snapshot *snapshot);

static void open_again(struct core_view *view)
{
    open_view(view->core, container_of(view, struct snapshot, view));
}

static void opened(struct core_view *view, int error)
{
    struct snapshot *snapshot = container_of(view, struct snapshot, view);
    struct core *core = view->core;
    if (error != 0) {
        raft_snapshot_reported(core->raft, snapshot->message.to, false);
        core_view_close(view);
        return;
    }
    /* The snapshot's v2 JSON, which older members read, has the current membership. The view must not be older. */
    if (view->at.index < core->apply.members_changed_at && !CANARY(SNAPSHOT_OF_TWO_MOMENTS)) {
        view->closed = open_again;
        core_view_close(view);
        return;
    }
    struct raft_message message = snapshot->message;
    message.snapshot = view->at;
    message.snapshot_conf = &view->conf;
    core->env->send_snapshot(core->env, &message, view);
}

static void open_view(struct core *core, struct snapshot *snapshot)
{
    snapshot->view = (struct core_view){.opened = opened, .closed = dropped};
    if (core_view_open(core, &snapshot->view, 0) != 0) {
        free(snapshot); /* this member is stopping */
    }
}

void snapshot_wanted(struct core *core, const struct raft_message *message)
{
    struct snapshot *snapshot = mem_zalloc(sizeof *snapshot);
    snapshot->message = *message;
    open_view(core, snapshot);
}
