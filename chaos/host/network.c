/* The transport between the machines of one network, after raft/peer/ and server/cluster/peers.c. What is sent arrives at
 * the next delivery, or never. */
#include "chaos/host/host_impl.h"

#include "base/check.h"
#include "core/fence.h"
#include "raft/message.h"
#include <stdlib.h>

enum { DIAL_MS = 500, ROUNDS_MAX = 100 };

struct packet {
    struct list node;
    struct machine *from;
    struct raft_message message;
    struct raft_message_owner owner;
    struct buffer snapshot;
};

/* --- links -------------------------------------------------------------------------------------------------------- */

struct machine *network_machine_at(const struct network *network, const char *peer_url)
{
    const unsigned slot = (unsigned)(peer_url[strlen("http://m")] - '0');
    CHECK(slot < network->count, "no machine has the URL %s", peer_url);
    return network->machines[slot];
}

unsigned network_slots(const struct network *network, const struct kv_member *members, size_t count)
{
    unsigned slots = 0;
    for (size_t i = 0; i < count; i++) {
        slots |= 1U << network_machine_at(network, members[i].peer_urls[0])->slot;
    }
    return slots;
}

struct machine *network_find(const struct machine *from, uint64_t id)
{
    for (unsigned i = 0; i < from->network->count; i++) {
        struct machine *m = from->network->machines[i];
        if (m->core != NULL && m->id == id) {
            return m;
        }
    }
    return NULL;
}

static bool is_up(const struct machine *m)
{
    return m != NULL && m->core != NULL && m->exit == EXIT_NONE && machine_now_ms(m) >= m->cut_until_ms &&
           !machine_is_paused(m);
}

bool network_reaches(const struct machine *from, const struct machine *to)
{
    const uint64_t now_ms = machine_now_ms(from);
    return is_up(to) && now_ms >= from->cut_until_ms && now_ms >= from->blocked_until_ms[to->slot];
}

/* A restored member calls the place that it holds for a host, and another member responds there. */
static bool finds_place_taken(const struct machine *from, const struct machine *to)
{
    size_t count;
    const struct kv_member *members = kv_members(core_kv(from->core), &count);
    const struct kv_member *place = survey_find(members, count, 0, &from->network->members[to->slot].peer_urls);
    return place != NULL && place->id != to->id && core_expects(from->core, place->id);
}

/* As fence_refuse and peer_admit. */
enum link network_link(const struct machine *from, const struct machine *to)
{
    if (!is_up(from) || !network_reaches(from, to)) {
        return LINK_DOWN;
    }
    if ((from->cluster_id == to->cluster_id && peer_identities_conflict(from->identity, to->identity)) ||
        (from->identity.history != to->identity.history && finds_place_taken(from, to))) {
        return core_stops_other_history(to->core, from->id, from->identity.history) ? LINK_REMOVED : LINK_CONFLICT;
    }
    if (from->cluster_id != to->cluster_id) {
        return LINK_OTHER_CLUSTER;
    }
    return kv_member_removed(core_kv(to->core), from->id) ? LINK_REMOVED : LINK_UP;
}

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t active_since_ms(struct core_env *env, uint64_t id)
{
    const struct machine *m = machine_of_env(env), *peer = network_find(m, id);
    if (network_link(m, peer) != LINK_UP) {
        return 0;
    }
    const uint64_t healed_ms = later(later(m->cut_until_ms, peer->cut_until_ms), m->blocked_until_ms[peer->slot]);
    return later(later(m->started_ms, peer->started_ms), healed_ms);
}

static void report_conflict(struct machine *m, struct machine *other)
{
    struct arena arena = {0};
    const struct core_conflict conflict =
        core_history_conflict(m->core, core_history_describe(other->core, &arena), &arena);
    const bool is_overtaken = (conflict.flags & CORE_CONFLICT_OVERTAKEN) != 0;
    if ((conflict.flags & CORE_CONFLICT_NEW) != 0) {
        machine_note(m, "refuses m%u, which has another history%s%s", other->slot,
                     conflict.verdict.objection != OBJECTION_NONE ? ": " : "",
                     conflict.verdict.objection != OBJECTION_NONE ? takeover_explain(&conflict.verdict, &arena) : "");
    }
    if (marks_note_conflict(&m->repairs, conflict.flags, m->network->settings.self_heal)) {
        machine_exit_for(m, EXIT_CONFLICT, is_overtaken ? "its restore is overtaken" : "it may join another cluster");
    }
    if (is_overtaken) {
        CALL_HOOK(m, overtaken, m);
    }
    if (m->exit != EXIT_NONE) {
        CALL_HOOK(m, yields, m, other);
    }
    m->dirty = true; /* a real member turns after every event, which advances the clock of an idle core */
    arena_free(&arena);
}

static void note_dismissal(struct machine *m, struct machine *other)
{
    struct arena arena = {0};
    if (m->exit == EXIT_NONE && core_is_dismissed_by(m->core, core_history_describe(other->core, &arena), &arena) &&
        marks_note(&m->repairs, NULL, ON_DISMISSAL) == 0) {
        machine_exit_for(m, EXIT_CONFLICT, "a recovery has dismissed it");
        CALL_HOOK(m, dismissed, m);
    }
    arena_free(&arena);
}

/* A member dials the peer URLs in its member list, whichever member runs there. */
static void dial(struct machine *m)
{
    size_t count;
    const struct kv_member *members = kv_members(core_kv(m->core), &count);
    for (size_t i = 0; i < count; i++) {
        struct machine *peer = network_machine_at(m->network, members[i].peer_urls[0]);
        const enum link link = peer == m ? LINK_UP : network_link(m, peer);
        if (link == LINK_REMOVED) {
            note_dismissal(m, peer);
            machine_note_removal(m);
            CALL_HOOK(m, yields, m, peer);
        } else if (link == LINK_CONFLICT) {
            report_conflict(peer, m);
            if (peer->exit != EXIT_CONFLICT) { /* that restart comes before the response */
                report_conflict(m, peer);
            }
        }
    }
}

/* --- Raft messages ------------------------------------------------------------------------------------------------ */

static struct packet *enqueue(struct machine *from, const struct raft_message *message)
{
    struct packet *p = mem_zalloc(sizeof *p);
    p->from = from;
    raft_message_copy(&p->message, &p->owner, message);
    list_push_back(&from->network->packets, &p->node);
    return p;
}

static void send_messages(struct core_env *env, const struct raft_message *messages, size_t count)
{
    struct machine *m = machine_of_env(env);
    for (size_t i = 0; i < count && !m->dying; i++) {
        if (network_link(m, network_find(m, messages[i].to)) == LINK_UP) {
            enqueue(m, &messages[i]);
        }
    }
}

static void send_snapshot(struct core_env *env, const struct raft_message *message, struct core_view *view)
{
    memory_snapshot_of_view(view->read, &enqueue(machine_of_env(env), message)->snapshot);
    core_view_close(view);
}

static void drop_packet(struct packet *p)
{
    list_remove(&p->node);
    raft_message_owner_free(&p->owner);
    buffer_free(&p->snapshot);
    free(p);
}

static void deliver(struct network *network, struct packet *p)
{
    struct machine *from = p->from, *to = network_find(from, p->message.to);
    const bool is_snapshot = p->message.type == RAFT_MSG_SNAPSHOT;
    if (from->core == NULL || from->id != p->message.from) {
        return;
    }
    const bool arrives = network_link(from, to) == LINK_UP && !(is_snapshot && to->dirty) /* it can hold one */ &&
                         (network->hooks->delivers == NULL || network->hooks->delivers(from, to, &p->message));
    if (arrives && is_snapshot) {
        to->raft_snapshot.len = 0;
        buffer_append(&to->raft_snapshot, p->snapshot.data, p->snapshot.len);
    }
    if (arrives) {
        core_step(to->core, &p->message);
        to->dirty = true;
    }
    if (is_snapshot) {
        core_snapshot_reported(from->core, p->message.to, arrives);
        from->dirty = true;
    }
}

void network_attach(struct machine *m)
{
    m->env.send = send_messages;
    m->env.send_snapshot = send_snapshot;
    m->env.active_since_ms = active_since_ms;
    peer_calls_attach(m);
    m->network->dial_ms = 0;
}

/* --- the network -------------------------------------------------------------------------------------------------- */

void network_init(struct network *network)
{
    list_init(&network->packets);
    list_init(&network->calls);
    network_name(network, 0, 0);
}

void network_name(struct network *network, unsigned site, unsigned token)
{
    struct arena *arena = &network->arena;
    arena_reset(arena);
    for (unsigned slot = 0; slot < MACHINES_MAX; slot++) {
        network->members[slot] = memory_start_member(arena, arena_printf(arena, "m%u", slot),
                                                     arena_printf(arena, "http://m%u.site%u.test:2380", slot, site));
    }
    network->token = arena_printf(arena, "token-%u", token);
}

void network_free(struct network *network)
{
    for (unsigned i = 0; i < network->count; i++) {
        machine_kill(network->machines[i]);
        volume_free(&network->machines[i]->volume);
    }
    CHECK(list_empty(&network->calls));
    list_each(node, &network->packets)
    {
        drop_packet(container_of(node, struct packet, node));
    }
    arena_free(&network->arena);
    network->count = 0;
}

void network_deliver(struct network *network)
{
    if (*network->now_ms >= network->dial_ms) {
        network->dial_ms = *network->now_ms + DIAL_MS;
        for (unsigned i = 0; i < network->count; i++) {
            if (is_up(network->machines[i])) {
                dial(network->machines[i]);
            }
        }
    }
    list_each(node, &network->packets)
    {
        struct packet *p = container_of(node, struct packet, node);
        deliver(network, p);
        drop_packet(p);
    }
    peer_calls_deliver(network);
}

bool network_is_idle(const struct network *network)
{
    return list_empty(&network->packets) && list_empty(&network->calls);
}

void network_settle(struct network *network)
{
    for (unsigned rounds = 0; rounds < ROUNDS_MAX; rounds++) {
        for (unsigned i = 0; i < network->count; i++) {
            if (network->machines[i]->core != NULL && network->machines[i]->dirty) {
                machine_turn(network->machines[i]);
            }
        }
        if (network_is_idle(network)) {
            return;
        }
        network_deliver(network);
    }
}
