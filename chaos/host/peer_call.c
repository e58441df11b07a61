/* A running member's requests to the peer ports of the others. */
#include "chaos/host/host_impl.h"

#include "base/error.h"
#include <stdlib.h>

struct call {
    struct list node;
    struct machine *from;
    struct core_peer_call *call;
};

static void start_call(struct core_env *env, struct core_peer_call *request)
{
    struct machine *m = machine_of_env(env);
    struct call *call = mem_alloc(sizeof *call);
    *call = (struct call){.from = m, .call = request};
    request->work = call;
    list_push_back(&m->network->calls, &call->node);
}

static void cancel_call(struct core_env *env, struct core_peer_call *request)
{
    struct call *call = request->work;
    (void)env;
    if (call != NULL) {
        list_remove(&call->node);
        free(call);
        request->work = NULL;
    }
}

void peer_calls_attach(struct machine *m)
{
    m->env.peer_call = start_call;
    m->env.peer_call_cancel = cancel_call;
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

static void respond(struct core_peer_call *call, int status, const char *text)
{
    call->status = status;
    call->response = bytes_str(text);
}

static void hashed(struct core_hash *hash, int error)
{
    *(int *)hash->owner = error == 0 ? CORE_READY : error;
}

static void respond_with_hash(struct machine *m, struct core_peer_call *call, struct arena *arena)
{
    if (m->volume.fault != BACKEND_SOUND) {
        machine_find_corruption(m);
        respond(call, 400, error_text(ERR_CORRUPT_RECORD));
        return;
    }
    struct core_hash *hash = mem_zalloc(sizeof *hash);
    int result = 0;
    hash->done = hashed;
    hash->owner = &result;
    result = core_hash(m->core, hash, KV_HASH_KV, memory_peer_hash_revision(call->body, arena));
    if (result == 0) {
        machine_turn(m);
    }
    if (result == 0) {
        core_hash_cancel(hash);
        call->error = ERR_TIMEOUT;
        return;
    }
    respond(call, result == CORE_READY ? 200 : 400,
            result == CORE_READY ? core_hash_response(m->core, &hash->result, arena) : error_text(result));
    free(hash);
}

/* The member list and the version are open to any caller, and the repair status to any history of the cluster. */
static void serve(struct machine *m, enum link link, struct core_peer_call *call, struct arena *arena)
{
    const struct network_hooks *hooks = m->network->hooks;
    const char *body = memory_peer_get(m->core, call->path, arena);
    if (body != NULL && (link != LINK_OTHER_CLUSTER || strcmp(call->path, "/kedge/repair/status") != 0)) {
        respond(call, 200, body);
    } else if (link != LINK_UP) {
        respond(call, link == LINK_REMOVED ? 410 : 412,
                link == LINK_REMOVED ? "removed member" : "cluster ID mismatch");
    } else if (strcmp(call->path, "/members/hashkv") == 0) {
        respond_with_hash(m, call, arena);
    } else if (hooks->serves == NULL || !hooks->serves(m, call, arena)) {
        respond(call, 404, "404 page not found\n");
    }
}

/* A request goes to a URL, so whichever member runs there responds to one for the member list. */
static struct machine *recipient_of(const struct machine *from, const struct core_peer_call *call)
{
    const struct kv_member *member = kv_member(core_kv(from->core), call->to);
    if (member != NULL && strcmp(call->path, "/members") == 0) {
        return network_machine_at(from->network, member->peer_urls[0]);
    }
    return network_find(from, call->to);
}

static void answer(struct machine *from, struct core_peer_call *call)
{
    struct machine *to = recipient_of(from, call);
    const enum link link = network_link(from, to);
    struct arena arena = {0};
    call->work = NULL;
    call->status = 0;
    call->error = link == LINK_DOWN ? ERR_UNHEALTHY : 0;
    if (link != LINK_DOWN) {
        serve(to, link, call, &arena);
    }
    from->dirty = true;
    call->done(call);
    arena_free(&arena);
}

/* A request that a response causes waits for the next delivery. */
void peer_calls_deliver(struct network *network)
{
    struct list due;
    list_init(&due);
    while (!list_empty(&network->calls)) {
        list_push_back(&due, list_pop_front(&network->calls));
    }
    while (!list_empty(&due)) {
        struct call *call = container_of(list_pop_front(&due), struct call, node);
        answer(call->from, call->call);
        free(call);
    }
}
