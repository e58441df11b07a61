/* What this world adds to a machine (chaos/host/host.h): the backup agent, the oracle, and members that lag. */
#include "chaos/recovery/world_impl.h"

#include "base/check.h"
#include <inttypes.h>

static struct node *of_machine(struct machine *m)
{
    return container_of(m, struct node, machine);
}

/* Gives the oracle the entries that this member is the first to apply. */
static void observe(struct node *n)
{
    struct incarnation *i = n->incarnation;
    struct core *core = n->machine.core;
    while (i->applied < kv_applied_index(core_kv(core))) {
        struct raft_entry *entries;
        size_t count;
        CHECK(wal_read(n->machine.log.wal, i->applied + 1, i->applied + 1, 0, &entries, &count, NULL) == 0);
        history_apply(i, entries, n->world->now_ms);
        wal_entries_free(entries, count);
    }
    if (core_ready(core) && !history_had_lineage(i, core_lineage(core)->id)) {
        world_note(n->world, "m%u of incarnation %u has lineage %" PRIx64 " (%s)", n->machine.slot, i->number,
                   core_lineage(core)->id, kv_lineage_origin_name(core_lineage(core)->origin));
        history_note_lineage(i, core_lineage(core)->id);
    }
}

static void started(struct machine *m)
{
    struct node *n = of_machine(m);
    n->incarnation->cluster_id = m->cluster_id;
    m->flags.forces = false;
    host_start(n);
}

static void turned(struct machine *m)
{
    observe(of_machine(m));
    backup_agent_watch(of_machine(m)->agent);
}

static void stopping(struct machine *m)
{
    backup_agent_stop(of_machine(m)->agent);
}

static void stopped(struct machine *m)
{
    struct node *n = of_machine(m);
    host_free(n);
    n->doomed = false;
    n->requests_to_live = 0;
}

static void installed(struct machine *m, struct raft_position at)
{
    world_count(of_machine(m)->world, RECOVERY_RAFT_SNAPSHOTS);
    world_note(of_machine(m)->world, "m%u installs a Raft snapshot at %" PRIu64, m->slot, at.index);
}

/* A lagging member hears its leader, but gets no entries. */
static bool delivers(struct machine *from, struct machine *to, const struct raft_message *message)
{
    struct node *n = of_machine(to);
    if ((message->type == RAFT_MSG_SNAPSHOT || message->type == RAFT_MSG_APPEND) &&
        n->world->now_ms < n->lags_until_ms) {
        return false;
    }
    check_contact(of_machine(from), n);
    return !n->world->result->failed;
}

static bool serves(struct machine *m, struct core_peer_call *call, struct arena *arena)
{
    const bool is_order = strcmp(call->path, BACKUP_ORDER_PATH) == 0;
    if (!is_order && strcmp(call->path, BACKUP_REQUEST_PATH) != 0) {
        return false;
    }
    call->status = backup_agent_serve(of_machine(m)->agent, is_order, call->body, arena, &call->response);
    return true;
}

const struct network_hooks node_hooks = {.started = started,
                                         .turned = turned,
                                         .stopping = stopping,
                                         .stopped = stopped,
                                         .installed = installed,
                                         .delivers = delivers,
                                         .serves = serves};

void node_tick(struct node *n)
{
    struct world *w = n->world;
    struct machine *m = &n->machine;
    machine_tick(m);
    if (m->core == NULL) {
        return;
    }
    host_tick(n);
    if (m->dirty) {
        machine_turn(m);
    }
    if (n->doomed) {
        world_count(w, RECOVERY_CRASHES);
        world_count(w, RECOVERY_CRASHES_IN_JOBS);
        world_note(w, "m%u of incarnation %u crashes in a job", m->slot, n->incarnation->number);
        machine_kill(m);
        m->start_ms = w->now_ms + world_between(w, 100, 5000);
    }
}
