/* Views: consistent read transactions on the backend at a known log index. The backend is first brought up to the
 * wanted index; its thread then opens a read transaction between two commits and reads the actual index inside it. A
 * view prevents the reuse of pages, so at most two exist, and an idle one is closed.
 *
 * On a full disk the backend never reaches the wanted index. The view is then opened at the backend's position, with
 * a copy of the uncommitted batches as an overlay. */
#include "core/core_impl.h"

#include "base/check.h"
#include "kv/backend/backend_overlay.h"
#include "kv/mvcc/view.h"

#define MAX_VIEWS 2
#define MAX_CLIENT_VIEWS 1
#define STALL_MS 30000
#define RECHECK_MS 1000
#define PATIENT_GROWTH_BYTES ((uint64_t)64 << 20)
#define COMMIT_WAIT_MS 1000    /* how long to wait for a commit to start before using an overlay */
#define BACKEND_WAIT_MS 300000 /* long, because the first commit may wait for the backend's verification */

/* VIEW_WAITING: in views.waiting, since progress_ms. VIEW_OPENING and VIEW_WORKING: a job is using the view. */
enum view_state { VIEW_NONE, VIEW_WAITING, VIEW_OPENING, VIEW_OPEN, VIEW_WORKING };

void view_init(struct core *core)
{
    list_init(&core->views.waiting);
    list_init(&core->views.open);
}

/* Only views for snapshots are measured. They have a `cut` callback, and views for hashes do not. */
static void record_duration(const struct core_view *view)
{
    struct core *core = view->core;
    if (view->read != NULL && view->cut != NULL) {
        histogram_observe(&core->times.snapshots, core_clock_ns(core) - view->opened_ns);
    }
}

/* Releases a view that neither its owner nor a job uses any more. */
static void release_view(struct core_view *view, bool was_out)
{
    struct core *core = view->core;
    record_duration(view);
    list_remove(&view->node);
    if (was_out) {
        CHECK(core->views.out > 0);
        core->views.out--;
        core->views.client_out -= view->for_client;
    }
    if (view->read != NULL) {
        backend_view_close(view->read);
        view->read = NULL;
    }
    raft_conf_state_free(&view->conf);
    arena_free(&view->arena);
    view->state = VIEW_NONE;
    if (view->closed != NULL) {
        view->closed(view);
    }
}

/* --- opening ------------------------------------------------------------------------------------------------------ */

static void ids_fill(struct raft_ids *to, const uint64_t *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        raft_ids_add(to, ids[i]);
    }
}

static int read_facts(struct core_view *view)
{
    struct kv_view_facts facts;
    int error = kv_view_facts(view->read, &view->arena, &facts);
    if (error != 0) {
        return error;
    }
    view->at = (struct raft_position){.index = facts.index, .term = facts.term};
    view->revision = facts.revision;
    view->compact_revision = facts.compact_revision;
    view->storage_version = facts.storage_version;
    ids_fill(&view->conf.voters, facts.voters, facts.voter_count);
    ids_fill(&view->conf.learners, facts.learners, facts.learner_count);
    return 0;
}

static void opened(struct core_job *job)
{
    struct core_view *view = job->owner;
    CHECK(job->error == 0);
    view->read = job->view;
    if (view->unstored != NULL) {
        backend_view_overlay(view->read, view->unstored);
        view->unstored = NULL;
    }
    view->opened_ns = core_clock_ns(view->core);
    view->state = VIEW_OPEN;
    if (view->closing) {
        release_view(view, true);
        return;
    }
    /* The real backend exits when it finds corruption. Only the backends of tests return an error here. */
    int error = read_facts(view);
    CHECK(error != 0 || view->at.index >= view->index, "snapshot view is at index %llu, expected %llu",
          (unsigned long long)view->at.index, (unsigned long long)view->index);
    view->progress_ms = view->core->now_ms;
    view->opened(view, view->core->stopping ? ERR_STOPPED : error);
}

int core_view_open(struct core *core, struct core_view *view, uint64_t index)
{
    CHECK(view->state == VIEW_NONE && index <= core->applied);
    if (core->stopping) {
        return ERR_STOPPED;
    }
    view->core = core;
    view->index = index == 0 ? core->applied : index;
    view->state = VIEW_WAITING;
    view->progress_ms = core->now_ms;
    view->closing = false;
    list_init(&view->job.node);
    list_push_back(&core->views.waiting, &view->node);
    return 0;
}

static bool may_open(const struct core_view *view)
{
    const struct core *core = view->core;
    return core->views.out < MAX_VIEWS && !(view->for_client && core->views.client_out >= MAX_CLIENT_VIEWS);
}

static bool is_stored(const struct core_view *view)
{
    return kv_stats(view->core->kv).stored_index >= view->index;
}

/* The backend runs its jobs in order, so the view that opens next has nothing newer than this overlay. */
static bool copy_unstored(struct core_view *view)
{
    struct core *core = view->core;
    bool stuck = core->space.disk_full || core->now_ms >= view->progress_ms + COMMIT_WAIT_MS;
    if (view->may_be_unstored && stuck && !core->commits.out && !install_holds(core)) {
        view->unstored = kv_unstored(core->kv);
    }
    return view->unstored != NULL;
}

static void open_waiting(struct core *core)
{
    list_each(node, &core->views.waiting)
    {
        struct core_view *view = container_of(node, struct core_view, node);
        if (!may_open(view)) {
            view->progress_ms = core->now_ms; /* no timeout here: the open views make progress or are closed */
            continue;
        }
        if (!is_stored(view) && !copy_unstored(view)) {
            batches_hurry(core);
            continue;
        }
        list_remove(&view->node);
        list_push_back(&core->views.open, &view->node);
        core->views.out++;
        core->views.client_out += view->for_client;
        view->state = VIEW_OPENING;
        view->job.kind = CORE_VIEW;
        view->job.owner = view;
        view->job.done = opened;
        core_job_start(core, &view->job);
    }
}

/* --- work --------------------------------------------------------------------------------------------------------- */

static void worked(struct core_job *job)
{
    struct core_view *view = job->owner;
    view->state = VIEW_OPEN;
    view->progress_ms = view->core->now_ms;
    if (view->closing) {
        release_view(view, true);
    } else {
        view->work_done(view, job->error);
    }
}

void core_view_work(struct core_view *view, int (*run)(void *arg), void *arg,
                    void (*done)(struct core_view *view, int result))
{
    CHECK(view->state == VIEW_OPEN && !view->closing);
    view->state = VIEW_WORKING;
    view->work_done = done;
    view->job.kind = CORE_WORK;
    view->job.owner = view;
    view->job.done = worked;
    view->job.work = (struct core_work){.run = run, .arg = arg};
    core_job_start(view->core, &view->job);
}

void core_view_progress(struct core_view *view)
{
    view->progress_ms = view->core->now_ms;
}

/* --- closing ------------------------------------------------------------------------------------------------------ */

void core_view_close(struct core_view *view)
{
    CHECK(!view->closing);
    view->closing = true;
    switch ((enum view_state)view->state) {
    case VIEW_OPENING:
    case VIEW_WORKING:
        break; /* the view is released when its job returns */
    case VIEW_OPEN:
        release_view(view, true);
        break;
    default:
        release_view(view, false);
        break;
    }
}

static uint64_t stalls_at(const struct core_view *view)
{
    bool counts = view->state == VIEW_OPEN && view->cut != NULL && !view->closing;
    uint64_t at = view->progress_ms + STALL_MS;
    return !counts ? UINT64_MAX : at > view->recheck_ms ? at : view->recheck_ms;
}

/* A stalled view may grow the database by a tenth of what the quota leaves, up to PATIENT_GROWTH_BYTES. */
static uint64_t allowed_bytes(const struct kv_stats *stats)
{
    uint64_t tenth = stats->enforced_bytes > stats->size_bytes ? (stats->enforced_bytes - stats->size_bytes) / 10 : 0;
    return stats->size_bytes +
           (stats->enforced_bytes > 0 && tenth < PATIENT_GROWTH_BYTES ? tenth : PATIENT_GROWTH_BYTES);
}

/* Returns true if a stalled view does no harm yet, and schedules its next check. */
static bool tolerate(struct core_view *view)
{
    const struct core *core = view->core;
    const struct kv_stats stats = kv_stats(core->kv);
    if (view->recheck_ms <= view->progress_ms + STALL_MS) { /* the first check of this stall */
        view->allowed_bytes = allowed_bytes(&stats);
    }
    view->recheck_ms = core->now_ms + RECHECK_MS;
    list_each(node, &core->views.waiting)
    {
        if (!may_open(container_of(node, struct core_view, node))) {
            return false;
        }
    }
    bool old_files = core->defragment.old_backend_count > 0 || core->install.retired_count > 0;
    return !old_files && !core->space.full && stats.size_bytes <= view->allowed_bytes;
}

static void cut_stalled(struct core *core)
{
    list_each(node, &core->views.open)
    {
        struct core_view *view = container_of(node, struct core_view, node);
        if (stalls_at(view) <= core->now_ms && !(view->patient && tolerate(view))) {
            view->progress_ms = core->now_ms; /* ask again in 30 s if the owner does not close it */
            view->cut(view, ERR_TIMEOUT);
            return; /* the callback may have changed the list; continue in the next turn */
        }
    }
}

static void fail_overdue(struct core *core)
{
    list_each(node, &core->views.waiting)
    {
        struct core_view *view = container_of(node, struct core_view, node);
        if (core->now_ms >= view->progress_ms + BACKEND_WAIT_MS) {
            list_remove(&view->node);
            view->opened(view, ERR_TIMEOUT);
            return; /* the callback may have changed the list */
        }
    }
}

void view_slice(struct core *core)
{
    cut_stalled(core);
    open_waiting(core);
    fail_overdue(core);
}

uint64_t view_deadline(const struct core *core)
{
    uint64_t at = list_empty(&core->views.waiting) ? UINT64_MAX : core->now_ms + COMMIT_WAIT_MS;
    for (const struct list *node = core->views.open.next; node != &core->views.open; node = node->next) {
        uint64_t stalls = stalls_at(container_of((struct list *)(uintptr_t)node, struct core_view, node));
        at = stalls < at ? stalls : at;
    }
    return at;
}

void view_fail_all(struct core *core, int error)
{
    struct list *node;
    while ((node = list_pop_front(&core->views.waiting)) != NULL) {
        struct core_view *view = container_of(node, struct core_view, node);
        view->opened(view, error); /* the owner closes it, now or soon */
    }
    struct list now;
    list_init(&now);
    list_splice(&now, &core->views.open);
    while ((node = list_pop_front(&now)) != NULL) {
        struct core_view *view = container_of(node, struct core_view, node);
        list_push_back(&core->views.open, node);
        bool open = view->state == VIEW_OPEN || view->state == VIEW_WORKING;
        if (open && view->cut != NULL && !view->closing) {
            view->cut(view, error);
        }
    }
}
