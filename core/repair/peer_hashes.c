/* Fetches the other members' hashes at a revision, in parallel: GET /members/hashkv on their peer ports. Also writes
 * this member's response. */
#include "core/core_impl.h"

#include "base/check.h"
#include "base/hash128.h"
#include "base/text/json_field.h"
#include "core/repair/repair_service.h"
#include "kv/auth/auth.h"
#include "kv/cluster/provenance.h"
#include <inttypes.h>

/* --- the response ------------------------------------------------------------------------------------------------- */

struct backend_summary peer_hashes_summary(const struct core *core)
{
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    const struct auth *auth = kv_auth(core->kv);
    uint64_t digest[2] = {0};
    for (size_t i = 0; i < count; i++) {
        uint8_t next[17];
        put_be64(next, digest[0]);
        put_be64(next + 8, members[i].id);
        next[16] = members[i].learner;
        hash128(bytes_of(next, sizeof next), digest);
    }
    return (struct backend_summary){.applied = core->apply.running ? 0 : kv_applied_index(core->kv),
                                    .members = digest[0],
                                    .auth = auth->revision << 1 | auth->enabled,
                                    .leases = lease_count(kv_leases(core->kv))};
}

bool peer_hashes_independent(const struct core *core)
{
    return kv_provenance(core->kv) == KV_INDEPENDENT && !core->repair.hash.held;
}

const char *core_hash_response(const struct core *core, const struct kv_hash_result *result, struct arena *arena)
{
    const char *own = "";
    if (core != NULL) {
        const struct backend_summary summary = peer_hashes_summary(core);
        own = arena_printf(arena,
                           ",\"kedge\":{\"history\":\"%" PRIx64 "\",\"independent\":%s,\"applied\":\"%" PRIx64
                           "\",\"members\":\"%" PRIx64 "\",\"auth\":\"%" PRIx64 "\",\"leases\":\"%" PRIx64 "\"}",
                           core_history(core), peer_hashes_independent(core) ? "true" : "false", summary.applied,
                           summary.members, summary.auth, summary.leases);
    }
    return arena_printf(arena,
                        "{\"header\":{\"revision\":%" PRId64 "},\"hash\":%" PRIu32 ",\"compact_revision\":%" PRId64
                        ",\"hash_revision\":%" PRId64 "%s}",
                        result->current_revision, result->hash, result->compact_revision, result->hash_revision, own);
}

/* 0 if the field is missing or invalid. */
static uint64_t hex_field(struct bytes object, const char *name, struct arena *arena)
{
    const char *text = json_field_string(object, name, arena);
    size_t len = text == NULL ? 0 : strlen(text);
    return len > 0 && len <= 16 && strspn(text, "0123456789abcdef") == len ? strtoull(text, NULL, 16) : 0;
}

bool peer_hash_parse(struct bytes response, struct peer_hash *out)
{
    struct arena arena = {0};
    const struct bytes extra = json_field(response, "kedge", &arena);
    out->history = hex_field(extra, "history", &arena);
    out->independent = json_is(json_field(extra, "independent", &arena), "true");
    out->summary = (struct backend_summary){.applied = hex_field(extra, "applied", &arena),
                                            .members = hex_field(extra, "members", &arena),
                                            .auth = hex_field(extra, "auth", &arena),
                                            .leases = hex_field(extra, "leases", &arena)};
    arena_free(&arena);
    return kv_parse_hash_response(response, &out->result);
}

/* --- the requests ------------------------------------------------------------------------------------------------- */

static void answered(struct core_peer_call *call)
{
    struct peer_hash *peer = call->owner;
    struct peer_hashes *asked = peer->asked;
    call->path = NULL; /* marks the call as finished */
    peer->answered = call->error == 0 && call->status == 200 && peer_hash_parse(call->response, peer);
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
        if (members[i].id != core->config.member_id &&
            (!asked->connected_only || members_active_since(core, members[i].id) != 0)) {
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
