/* A running cluster: its clients, its changes of members, and the passing of time. */
#include "chaos/recovery/world_impl.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void cluster_reset(struct cluster *c)
{
    struct world *w = c->world;
    if (c->network.count > 0) {
        network_free(&c->network);
    }
    c->network = (struct network){.now_ms = &w->now_ms,
                                  .random = &w->random,
                                  .hooks = &node_hooks,
                                  .settings = {.heartbeat_ms = 200,
                                               .restart_ms = 1000,
                                               .short_wal = w->short_wal,
                                               .defers_commits = w->defers_commits},
                                  .verbose = w->verbose};
    network_init(&c->network);
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        *n = (struct node){.world = w, .cluster = c};
        machine_init(&n->machine, &c->network);
    }
    cluster_name(c);
    c->running = false;
}

void cluster_name(struct cluster *c)
{
    network_name(&c->network, c->site, c->token);
}

void cluster_start(struct cluster *c)
{
    c->running = true;
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        n->machine.flags.initial = n->machine.flags.forces ? 1U << n->machine.slot : cluster_slots(c);
        if (n->machine.volume.disk != NULL) {
            n->incarnation->is_drill = c->is_drill;
            machine_start(&n->machine);
        }
    }
}

struct node *cluster_leader(struct cluster *c)
{
    struct node *leader = NULL;
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        if (n->machine.core != NULL && core_ready(n->machine.core) &&
            core_raft_status(n->machine.core).role == RAFT_LEADER &&
            (leader == NULL || core_raft_status(n->machine.core).term > core_raft_status(leader->machine.core).term)) {
            leader = n;
        }
    }
    return leader;
}

struct node *cluster_any(struct cluster *c)
{
    uint64_t first = world_between(c->world, 0, NODES - 1);
    for (unsigned i = 0; i < NODES; i++) {
        if (c->nodes[(first + i) % NODES].machine.core != NULL) {
            return &c->nodes[(first + i) % NODES];
        }
    }
    return NULL;
}

/* --- clients ------------------------------------------------------------------------------------------------------ */

static void answered(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct node *n = request->owner;
    struct incarnation *i = n->incarnation;
    if (error == 0 && response != NULL && response->descriptor == &etcdserverpb__put_response__descriptor) {
        int64_t revision = ((Etcdserverpb__PutResponse *)response)->header->revision;
        i->acknowledged = revision > i->acknowledged ? revision : i->acknowledged;
        world_count(n->world, RECOVERY_WRITES);
    }
    free(request);
}

static struct core_request *new_request(struct node *n)
{
    struct core_request *request = mem_alloc(sizeof *request);
    *request = (struct core_request){.done = answered, .owner = n};
    n->machine.dirty = true;
    return request;
}

static void started(struct core_request *request, int error)
{
    if (error != 0) {
        free(request);
    }
}

void cluster_write(struct cluster *c)
{
    struct world *w = c->world;
    struct node *n = cluster_any(c);
    if (n == NULL || !core_ready(n->machine.core)) {
        return;
    }
    uint8_t key = (uint8_t)('a' + world_between(w, 0, HISTORY_KEYS - 1)), value[8];
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    put_be64(value, ++w->values);
    put.key = deletion.key = (ProtobufCBinaryData){1, &key};
    put.value = (ProtobufCBinaryData){sizeof value, value};
    compaction.revision = kv_revision(core_kv(n->machine.core)) - (int64_t)world_between(w, 0, 10);
    if (world_one_in(w, 40) && compaction.revision > 0) {
        internal.compaction = &compaction;
    } else if (world_one_in(w, 5)) {
        internal.delete_range = &deletion;
    } else {
        internal.put = &put;
    }
    char sent[24]; /* the user's name takes the true time to the oracle */
    snprintf(sent, sizeof sent, "%" PRIu64, w->now_ms);
    machine_turn(&n->machine); /* a simulated core has no clock between its turns */
    struct core_request *request = new_request(n);
    request->who.name = sent;
    started(request, core_propose(n->machine.core, request, &internal));
}

/* --- members ------------------------------------------------------------------------------------------------------ */

static size_t member_count(struct node *n)
{
    size_t count;
    kv_members(core_kv(n->machine.core), &count);
    return count;
}

/* Only in a cluster of three that all have the same data: the other two must be a quorum. */
void cluster_replace_member(struct cluster *c)
{
    struct node *leader = cluster_leader(c), *lost = cluster_any(c);
    if (leader == NULL || lost == leader || member_count(leader) < NODES) {
        return;
    }
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        if (n->machine.core == NULL || !core_ready(n->machine.core)) {
            return;
        }
    }
    struct core_request *request = new_request(leader);
    started(request, core_member_remove(leader->machine.core, request, lost->machine.id));
}

void cluster_add_member(struct cluster *c)
{
    struct node *leader = cluster_leader(c);
    for (unsigned i = 0; i < NODES && leader != NULL && member_count(leader) < NODES; i++) {
        if (c->nodes[i].machine.volume.disk == NULL) {
            struct core_request *request = new_request(leader);
            char *urls[] = {(char *)c->network.members[i].peer_urls.items[0].text};
            uint64_t id;
            started(request, core_member_add(leader->machine.core, request, urls, 1, false, &id));
            return;
        }
    }
}

void cluster_move_leader(struct node *to)
{
    struct node *leader = cluster_leader(to->cluster);
    if (leader != NULL && leader != to) {
        struct core_request *request = new_request(leader);
        world_count(to->world, RECOVERY_TRANSFERS);
        world_note(to->world, "leadership moves to m%u", to->machine.slot);
        started(request, core_transfer(leader->machine.core, request, to->machine.id));
    }
}

/* The operator discards the members that were removed, and starts those that were added. */
static void follow_membership(struct cluster *c, struct node *leader)
{
    size_t count;
    const struct kv *kv = core_kv(leader->machine.core);
    const struct kv_member *members = kv_members(kv, &count);
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        if (n != leader && n->machine.volume.disk != NULL && n->machine.id != 0 &&
            kv_member_removed(kv, n->machine.id)) {
            world_count(c->world, RECOVERY_LOST_VOLUMES);
            leader->incarnation->lost_members = true;
            world_note(c->world, "m%u loses its volume", n->machine.slot);
            machine_kill(&n->machine);
            volume_free(&n->machine.volume);
            n->incarnation = NULL;
        }
    }
    for (size_t i = 0; i < count; i++) {
        struct node *n = &c->nodes[network_machine_at(&c->network, members[i].peer_urls[0])->slot];
        if (n->machine.volume.disk == NULL) {
            world_count(c->world, RECOVERY_JOINS);
            world_note(c->world, "m%u joins", n->machine.slot);
            n->machine.volume = volume_new();
            n->machine.id = members[i].id;
            n->machine.flags.joins = true;
            n->incarnation = leader->incarnation;
        }
        n->machine.flags.initial = network_slots(&c->network, members, count);
    }
}

/* --- time --------------------------------------------------------------------------------------------------------- */

static void tick(struct cluster *c)
{
    network_deliver(&c->network);
    if (c->world->writing && world_one_in(c->world, 16)) {
        cluster_write(c);
    }
    for (unsigned i = 0; i < NODES; i++) {
        node_tick(&c->nodes[i]);
        point_check_age(&c->nodes[i]);
    }
    struct node *leader = cluster_leader(c);
    if (leader != NULL) {
        follow_membership(c, leader);
    }
}

void world_advance(struct world *w, uint64_t ms)
{
    for (uint64_t end_ms = w->now_ms + ms; w->now_ms < end_ms && !w->result->failed;) {
        w->now_ms += TICK_MS;
        for (size_t i = 0; i < CLUSTERS; i++) {
            if (w->clusters[i].running) {
                tick(&w->clusters[i]);
            }
        }
    }
}
