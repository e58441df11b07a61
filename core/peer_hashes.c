/* Fetches the other members' hashes at a revision, in parallel: GET /members/hashkv on their peer ports. */
#include "core/core_impl.h"

#include "base/check.h"
#include <inttypes.h>

static void answered(struct core_peer_call *call)
{
    struct peer_hash *peer = call->owner;
    struct peer_hashes *asked = peer->asked;
    call->path = NULL; /* over */
    peer->answered = call->error == 0 && call->status == 200 && kv_parse_hash_response(call->response, &peer->result);
    if (--asked->open == 0) {
        asked->done(asked);
    }
}

void peer_hashes_ask(struct core *core, struct peer_hashes *asked, int64_t revision)
{
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    uint32_t timeout_ms = asked->timeout_ms != 0 ? asked->timeout_ms : core->config.request_timeout_ms;
    asked->core = core;
    asked->count = 0;
    asked->peers = mem_zalloc((count + 1) * sizeof *asked->peers);
    asked->body = arena_printf(&asked->arena, "{\"revision\":%" PRId64 "}", revision);
    for (size_t i = 0; i < count && core->env->peer_call != NULL; i++) {
        if (members[i].id != core->config.member_id) {
            struct peer_hash *peer = &asked->peers[asked->count++];
            peer->asked = asked;
            peer->call = (struct core_peer_call){.to = members[i].id,
                                                 .method = "GET",
                                                 .path = "/members/hashkv",
                                                 .content_type = "application/json",
                                                 .body = bytes_str(asked->body),
                                                 .timeout_ms = timeout_ms,
                                                 .done = answered,
                                                 .owner = peer};
        }
    }
    asked->open = asked->count;
    for (size_t i = 0; i < asked->count && core->env->peer_call != NULL; i++) {
        core->env->peer_call(core->env, &asked->peers[i].call);
    }
}

void peer_hashes_free(struct peer_hashes *asked)
{
    for (size_t i = 0; i < asked->count; i++) {
        if (asked->peers[i].call.path != NULL) {
            asked->core->env->peer_call_cancel(asked->core->env, &asked->peers[i].call);
        }
    }
    free(asked->peers);
    arena_free(&asked->arena);
    *asked = (struct peer_hashes){0};
}
