/* The network within one cluster. Whatever is sent arrives at the next tick, or never. */
#include "chaos/recovery/world_impl.h"

#include "base/check.h"
#include "base/error.h"
#include "raft/message.h"
#include "tests/support/core_fixture.h"
#include <stdlib.h>

struct packet {
    struct list node;
    struct raft_message message;
    struct raft_message_owner owner;
    struct buffer snapshot;
};

struct call {
    struct list node;
    struct node *from;
    struct core_peer_call *call;
    uint64_t due_ms;
};

static struct node *of_env(struct core_env *env)
{
    return container_of(env, struct node, env);
}

static struct node *find(struct cluster *c, uint64_t id)
{
    for (size_t i = 0; i < NODES; i++) {
        if (c->nodes[i].core != NULL && c->nodes[i].id == id) {
            return &c->nodes[i];
        }
    }
    return NULL;
}

static bool connected(const struct node *a, const struct node *b)
{
    return a != NULL && b != NULL && a->world->now_ms >= a->cut_until_ms && a->world->now_ms >= b->cut_until_ms &&
           !peer_identities_conflict(a->identity, b->identity) && !kv_member_removed(core_kv(b->core), a->id);
}

static uint64_t active_since_ms(struct core_env *env, uint64_t id)
{
    return connected(of_env(env), find(of_env(env)->cluster, id));
}

/* --- Raft messages ------------------------------------------------------------------------------------------------ */

static struct packet *enqueue(struct node *from, const struct raft_message *message)
{
    struct packet *p = mem_zalloc(sizeof *p);
    raft_message_copy(&p->message, &p->owner, message);
    list_push_back(&from->cluster->packets, &p->node);
    return p;
}

static void send_messages(struct core_env *env, const struct raft_message *messages, size_t count)
{
    for (size_t i = 0; i < count && !of_env(env)->dying; i++) {
        enqueue(of_env(env), &messages[i]);
    }
}

static void send_snapshot(struct core_env *env, const struct raft_message *message, struct core_view *view)
{
    core_fixture_export(view->read, &enqueue(of_env(env), message)->snapshot);
    core_view_close(view);
}

static void drop_packet(struct packet *p)
{
    list_remove(&p->node);
    raft_message_owner_free(&p->owner);
    buffer_free(&p->snapshot);
    free(p);
}

/* A lagging member hears its leader, but gets no entries. */
static void deliver(struct cluster *c, struct packet *p)
{
    struct node *from = find(c, p->message.from), *to = find(c, p->message.to);
    bool is_snapshot = p->message.type == RAFT_MSG_SNAPSHOT,
         has_data = is_snapshot || p->message.type == RAFT_MSG_APPEND;
    bool arrives = connected(from, to) && !(has_data && c->world->now_ms < to->lags_until_ms) &&
                   !(is_snapshot && to->dirty); /* it has room for one */
    if (arrives && is_snapshot) {
        to->raft_snapshot.len = 0;
        buffer_append(&to->raft_snapshot, p->snapshot.data, p->snapshot.len);
    }
    if (arrives) {
        check_contact(from, to);
    }
    if (arrives && !c->world->result->failed) {
        core_step(to->core, &p->message);
        to->dirty = true;
    }
    if (from != NULL && is_snapshot) {
        core_snapshot_reported(from->core, p->message.to, arrives);
        from->dirty = true;
    }
}

/* --- requests to the peer port ------------------------------------------------------------------------------------ */

static void start_call(struct core_env *env, struct core_peer_call *request)
{
    struct node *n = of_env(env);
    struct call *call = mem_alloc(sizeof *call);
    *call = (struct call){.from = n, .call = request, .due_ms = n->world->now_ms + 1};
    request->work = call;
    list_push_back(&n->cluster->calls, &call->node);
}

static void cancel_call(struct core_env *env, struct core_peer_call *request)
{
    struct call *call = request->work;
    (void)env;
    list_remove(&call->node);
    free(call);
}

static void answer(struct node *from, struct core_peer_call *call)
{
    struct node *to = find(from->cluster, call->to);
    struct arena arena = {0};
    bool is_order = strcmp(call->path, BACKUP_ORDER_PATH) == 0;
    call->error = connected(from, to) ? 0 : ERR_UNHEALTHY;
    if (call->error != 0) {
        call->status = 0;
    } else if (is_order || strcmp(call->path, BACKUP_REQUEST_PATH) == 0) {
        call->status = backup_agent_serve(to->agent, is_order, call->body, &arena, &call->response);
    } else {
        call->status = strcmp(call->path, "/version") == 0 ? 200 : 404;
        call->response = bytes_str("{\"etcdserver\":\"3.7.1\",\"etcdcluster\":\"3.7.0\",\"storage\":\"3.7.0\"}");
    }
    from->dirty = true;
    call->done(call);
    arena_free(&arena);
}

/* --- life --------------------------------------------------------------------------------------------------------- */

void network_attach(struct node *n)
{
    n->env.send = send_messages;
    n->env.send_snapshot = send_snapshot;
    n->env.active_since_ms = active_since_ms;
    n->env.peer_call = start_call;
    n->env.peer_call_cancel = cancel_call;
}

void network_tick(struct cluster *c)
{
    list_each(node, &c->packets)
    {
        struct packet *p = container_of(node, struct packet, node);
        deliver(c, p);
        drop_packet(p);
    }
    while (!list_empty(&c->calls) && list_first(&c->calls, struct call, node)->due_ms <= c->world->now_ms) {
        struct call *call = container_of(list_pop_front(&c->calls), struct call, node);
        answer(call->from, call->call);
        free(call);
    }
}

void network_clear(struct cluster *c)
{
    CHECK(list_empty(&c->calls));
    list_each(node, &c->packets)
    {
        drop_packet(container_of(node, struct packet, node));
    }
}
