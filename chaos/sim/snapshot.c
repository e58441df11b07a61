/* Images between members: the sender's view as a bbolt file (core/member/snapshot_stream.h), on its way for a while, whole at
 * the other end or not at all; then on the other's disk, and from there a generation of the store (snapshot/install.h),
 * which takes the place of the one in use (core/install.c). Only the files are simulated: an image that was received is
 * durable, the built store is not until it is placed. */
#include "chaos/sim/snapshot.h"

#include "base/check.h"
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "core/member/snapshot_stream.h"
#include "raft/message.h"
#include <stdlib.h>

struct sim_snapshot {
    struct list node;
    struct sim *sim;
    uint64_t from, to; /* ids */
    unsigned life;     /* of the sender */
    struct snapshot_stream feed;
    bool feeding; /* the sender still makes it */
    struct raft_message message;
    struct raft_message_owner owner;
    struct buffer bytes;
    uint64_t due_ms;
    struct sim_member *repairing; /* who downloads it; NULL for a Raft snapshot */
    bool cut;                     /* it will break off midway */
};

/* --- sending ------------------------------------------------------------------------------------------------------ */

static struct sim_snapshot *of_feed(struct snapshot_stream *feed)
{
    return container_of(feed, struct sim_snapshot, feed);
}

static void stop_feed(struct sim_snapshot *i)
{
    if (i->feeding) {
        i->feeding = false;
        snapshot_stream_close(&i->feed);
    }
}

static void ready(struct snapshot_stream *feed)
{
    struct sim_snapshot *i = of_feed(feed);
    struct snapshot_chunk chunk = {0};
    while (!chunk.last && snapshot_stream_take(feed, &chunk)) {
        for (size_t blob = 0; blob < chunk.count; blob++) {
            buffer_append(&i->bytes, chunk.blobs[blob]->data, chunk.blobs[blob]->len);
        }
        if (chunk.last) {
            CHECK(i->bytes.len == snapshot_stream_bytes(feed));
            buffer_append(&i->bytes, chunk.checksum, feed->checksum ? SNAPSHOT_CHECKSUM : 0);
        }
        snapshot_chunk_free(&chunk);
    }
    if (chunk.last) {
        stop_feed(i);
    }
}

static void failed(struct snapshot_stream *feed, int error)
{
    struct sim_snapshot *i = of_feed(feed);
    (void)error;
    i->cut = true;
    stop_feed(i);
}

static void closed(struct snapshot_stream *feed)
{
    struct sim_snapshot *i = of_feed(feed);
    struct sim *s = i->sim;
    i->due_ms = s->now_ms + sim_between(s, 2, sim_chance(s, 4) ? 3000 : 200);
}

static void drop(struct sim_snapshot *i)
{
    list_remove(&i->node);
    raft_message_owner_free(&i->owner);
    buffer_free(&i->bytes);
    free(i);
}

static void opened(struct snapshot_stream *feed)
{
    of_feed(feed)->message.snapshot = feed->view->at;
}

static struct sim_snapshot *snapshot_new(struct sim_member *m, uint64_t to)
{
    static const struct snapshot_consumer target = {
        .opened = opened, .ready = ready, .failed = failed, .closed = closed};
    struct sim *s = m->sim;
    struct sim_snapshot *i = mem_zalloc(sizeof *i);
    i->sim = s;
    i->from = m->id;
    i->to = to;
    i->life = m->life;
    i->feed = (struct snapshot_stream){.target = &target, .chunk_blobs = 1};
    i->feeding = true;
    i->due_ms = SIM_NEVER;
    i->cut = s->nemesis.storm && sim_chance(s, 4);
    list_push_back(&s->snapshots, &i->node);
    return i;
}

struct sim_snapshot *sim_snapshot_download(struct sim_member *from, struct sim_member *to)
{
    struct sim_snapshot *i = snapshot_new(from, to->id);
    i->repairing = to;
    i->feed.checksum = true;
    from->dirty = true;
    if (snapshot_stream_open_for_member(&i->feed, from->core) != 0) {
        drop(i);
        return NULL;
    }
    return i;
}

static void send_snapshot(struct core_env *env, const struct raft_message *message, struct core_view *view)
{
    struct sim_member *m = container_of(env, struct sim_member, env);
    struct sim *s = m->sim;
    struct sim_snapshot *i = snapshot_new(m, message->to);
    raft_message_copy(&i->message, &i->owner, message);
    sim_trace(s, "image", message->to, message->snapshot.index);
    sim_check_snapshot_sent(m, message->snapshot_conf);
    snapshot_stream_begin(&i->feed, view);
}

static void report(struct sim_snapshot *i, struct sim_member *from, bool taken)
{
    if (!taken) {
        sim_fault(i->sim, SIM_CUT_SNAPSHOT, from == NULL ? 0 : from->slot, i->message.snapshot.index);
    }
    if (from != NULL && from->state == SIM_UP && from->life == i->life) {
        core_snapshot_reported(from->core, i->to, taken);
        from->dirty = true;
    }
    drop(i);
}

/* --- receiving ---------------------------------------------------------------------------------------------------- */

static struct sim_snapshot_file *file_of(struct sim_member *m, uint64_t index)
{
    for (size_t i = 0; i < m->snapshot_count; i++) {
        if (m->snapshots[i].at.index == index) {
            return &m->snapshots[i];
        }
    }
    return NULL;
}

static void remove_file(struct sim_member *m, struct sim_snapshot_file *file)
{
    buffer_free(&file->bytes);
    *file = m->snapshots[--m->snapshot_count];
}

void sim_snapshot_remove_files(struct sim_member *m)
{
    while (m->snapshot_count > 0) {
        remove_file(m, &m->snapshots[0]);
    }
    free(m->snapshots);
    m->snapshots = NULL;
}

static void write_file(struct sim_member *m, struct raft_position at, struct bytes bytes, bool has_checksum)
{
    struct sim_snapshot_file *file = file_of(m, at.index);
    if (file == NULL) {
        m->snapshots = mem_realloc(m->snapshots, (m->snapshot_count + 1) * sizeof *m->snapshots);
        file = &m->snapshots[m->snapshot_count++];
        *file = (struct sim_snapshot_file){0};
    }
    file->at = at;
    file->bytes.len = 0;
    buffer_append(&file->bytes, bytes.data, bytes.len);
    file->has_checksum = has_checksum;
    file->damaged = false;
}

/* On the disk and in raft's hands. */
static void arrive(struct sim_snapshot *i, struct sim_member *to)
{
    struct buffer bytes = {0};
    struct raft_message message;
    struct raft_message_owner owner = {0};
    sim_fault(i->sim, SIM_SNAPSHOT, to->slot, i->message.snapshot.index);
    write_file(to, i->message.snapshot, buffer_bytes(&i->bytes), false);
    raft_message_encode(&bytes, &i->message);
    CHECK(raft_message_decode(buffer_bytes(&bytes), &message, &owner) == 0);
    core_step(to->core, &message);
    to->dirty = true;
    sim_nemesis_imaged(to);
    raft_message_owner_free(&owner);
    buffer_free(&bytes);
}

static bool passes(struct sim *s, const struct sim_member *from, const struct sim_member *to)
{
    return to != NULL && from->state == SIM_UP && to->state == SIM_UP && !to->crashed && !to->leaving &&
           !s->net.cut[from->slot][to->slot] && !s->net.cut[to->slot][from->slot] &&
           !kv_member_removed(to->kv, from->id);
}

static void end_download(struct sim_snapshot *i, const struct sim_member *from)
{
    struct sim *s = i->sim;
    struct sim_member *to = i->repairing;
    if (to->repair.download == i) {
        to->repair.download = NULL;
        if (from != NULL && !i->cut && from->state == SIM_UP && from->life == i->life &&
            !s->net.cut[from->slot][to->slot]) {
            write_file(to, i->message.snapshot, buffer_bytes(&i->bytes), true);
            to->repair.downloaded = i->message.snapshot;
        }
    }
    drop(i);
}

static void step(struct sim_snapshot *i)
{
    struct sim *s = i->sim;
    struct sim_member *from = sim_member_of(s, i->from), *to = sim_member_of(s, i->to);
    if (s->now_ms < i->due_ms) {
        return;
    }
    if (i->repairing != NULL) {
        end_download(i, from);
    } else if (from == NULL || from->state != SIM_UP || from->life != i->life) {
        report(i, NULL, false);
    } else if (s->now_ms < from->paused_ms || (to != NULL && s->now_ms < to->paused_ms)) {
        i->due_ms = from->paused_ms > s->now_ms ? from->paused_ms : to->paused_ms;
    } else if (i->cut || !passes(s, from, to)) {
        report(i, from, false);
    } else {
        s->episodes.left_model |= sim_damage_has_row(from);
        arrive(i, to);
        report(i, from, true);
    }
}

void sim_snapshots_run(struct sim *s)
{
    for (struct list *node = s->snapshots.next, *next; node != &s->snapshots; node = next) {
        next = node->next;
        step(container_of(node, struct sim_snapshot, node));
    }
}

uint64_t sim_snapshots_due(struct sim *s)
{
    uint64_t due = SIM_NEVER;
    list_each(node, &s->snapshots)
    {
        const struct sim_snapshot *i = container_of(node, struct sim_snapshot, node);
        due = i->due_ms < due ? i->due_ms : due;
    }
    return due;
}

/* Its core is about to be freed. */
void sim_snapshots_cut(struct sim_member *m)
{
    list_each(node, &m->sim->snapshots)
    {
        struct sim_snapshot *i = container_of(node, struct sim_snapshot, node);
        if (i->from == m->id) {
            stop_feed(i);
        }
    }
}

void sim_snapshots_free(struct sim *s)
{
    while (!list_empty(&s->snapshots)) {
        drop(list_first(&s->snapshots, struct sim_snapshot, node));
    }
}

/* --- generations -------------------------------------------------------------------------------------------------- */

int sim_snapshot_build(struct sim_member *m, struct raft_position at, struct kv **kv)
{
    struct sim_snapshot_file *file = file_of(m, at.index);
    if (file == NULL || file->at.term != at.term) {
        if (!m->damage.needs_peer) {
            sim_fail(m->sim, "member %u has no image at entry %llu", m->slot, (unsigned long long)at.index);
        }
        return ERR_ABSENT;
    }
    file->damaged |= sim_damage_snapshot(m, &file->bytes, file->has_checksum);
    const struct kv_config settings = sim_kv_config(m);
    char *reason = NULL;
    const int error = memory_snapshot_open(&file->bytes, at, &settings, kv, &reason);
    if (error == 0) {
        m->built = kv_backend(*kv);
    } else if (!file->damaged) {
        sim_fail(m->sim, "member %u cannot use a snapshot: %s", m->slot, reason == NULL ? error_name(error) : reason);
    }
    free(reason);
    return error;
}

void sim_snapshot_place(struct sim_member *m, struct raft_position at)
{
    CHECK(m->built != NULL);
    m->commits_reported = backend_memory_commits(m->built);
    m->built = NULL;
    m->damage.backend = SIM_BACKEND_SOUND;
    m->sim->episodes.left_model |= m->damage.diverged;
    remove_file(m, file_of(m, at.index));
    sim_trace(m->sim, "placed", m->slot, at.index);
}

/* One that nobody uses: never the store that a start would find. */
static void retire(struct core_env *env, struct kv *kv)
{
    struct sim_member *m = container_of(env, struct sim_member, env);
    struct backend *backend = kv_backend(kv);
    kv_close(kv);
    if (backend != m->backend) {
        m->built = m->built == backend ? NULL : m->built;
        backend_close(backend);
    }
}

void sim_snapshot_env(struct core_env *env)
{
    env->send_snapshot = send_snapshot;
    env->retire = retire;
}
