/* Serves the requests about membership and versions on the peer port, and checks which member sent a request. */
#include "grpc/http/peer_endpoints.h"

#include "base/error.h"
#include "kv/cluster/members_json.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* --- headers ------------------------------------------------------------------------------------------------------ */

void peer_endpoints_cluster_id(struct core *core, struct http1_request *request)
{
    http1_set(request, "X-Etcd-Cluster-Id", arena_printf(&request->arena, "%" PRIx64, core_cluster_id(core)));
}

bool peer_endpoints_same_cluster(struct core *core, const struct http1_request *request, bool absent)
{
    struct bytes sent = http1_header(request, "x-etcd-cluster-id");
    if (sent.len == 0) {
        return absent;
    }
    char own[24];
    snprintf(own, sizeof own, "%" PRIx64, core_cluster_id(core));
    return bytes_equal(sent, bytes_str(own));
}

static bool is_from_member(struct core *core, struct http1_request *request)
{
    size_t count;
    const struct kv_member *members = kv_members(core_kv(core), &count);
    struct bytes from = http1_header(request, "x-server-from");
    for (size_t i = 0; i < count; i++) {
        if (bytes_equal(from, bytes_str(arena_printf(&request->arena, "%" PRIx64, members[i].id)))) {
            return true;
        }
    }
    /* Until a new member applies its own addition, it accepts any sender. Its status matters most if that stalls. */
    return kv_member(core_kv(core), core_member_id(core)) == NULL;
}

bool peer_endpoints_admit_member(struct core *core, struct http1_request *request)
{
    peer_endpoints_cluster_id(core, request);
    if (!peer_endpoints_same_cluster(core, request, false)) {
        http1_error(request, 412, "cluster ID mismatch");
        return false;
    }
    if (!is_from_member(core, request)) {
        http1_error(request, 403, "the sender is not a member of this cluster");
        return false;
    }
    return true;
}

/* --- /members ----------------------------------------------------------------------------------------------------- */

static void answer_members(struct core *core, struct http1_request *request)
{
    struct buffer out = {0};
    size_t count;
    const struct kv_member *list = kv_members(core_kv(core), &count);
    members_json_list(&out, list, count);
    buffer_append(&out, "\n", 1);
    http1_respond(request, 200, "application/json", buffer_bytes(&out));
    buffer_free(&out);
}

void peer_members(struct core *core, struct http1_request *request)
{
    peer_endpoints_cluster_id(core, request);
    answer_members(core, request);
}

/* --- /members/promote/ID ------------------------------------------------------------------------------------------ */

static bool decimal(struct bytes text, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || __builtin_mul_overflow(*out, 10, out) ||
            __builtin_add_overflow(*out, (uint64_t)text.data[i] - '0', out)) {
            return false;
        }
    }
    return text.len > 0;
}

struct promotion {
    struct core_request request;
    struct core *core;
    struct http1_request *http;
};

/* The error texts are those of etcd's membership package, not those of the gRPC method (http.tsv). */
static void promoted(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct promotion *promotion = request->owner;
    struct http1_request *http = promotion->http;
    switch (error) {
    case 0:
        answer_members(promotion->core, http);
        break;
    case ERR_MEMBER_NOT_FOUND:
        http1_error(http, 404, "membership: ID not found");
        break;
    case ERR_MEMBER_NOT_LEARNER:
        http1_error(http, 412, "membership: can only promote a learner member");
        break;
    case ERR_LEARNER_NOT_READY:
        http1_error(http, 412, error_text(error));
        break;
    default:
        http1_respond_text(http, 500, "application/json", "{\"message\":\"Internal Server Error\"}");
    }
}

static void promotion_aborted(struct http1_request *request)
{
    struct promotion *promotion = request->state;
    core_cancel(promotion->core, &promotion->request);
}

/* Requires root. A member that forwards a client's promotion request includes the client's token. */
static int may_promote(struct core *core, const struct http1_request *request)
{
    struct auth *auth = kv_auth(core_kv(core));
    struct bytes token = http1_header(request, "authorization");
    struct auth_who who = {.name = ""};
    int error = auth->enabled && token.len > 0 ? auth_token(auth, token, core_now_ms(core), &who) : 0;
    return error != 0 ? error : auth_root(auth, &who);
}

/* As in etcd, a member that is not the leader forwards the request to the leader. */
void peer_promote(struct core *core, struct http1_request *request)
{
    size_t prefix = strlen("/members/promote/");
    struct bytes text = bytes_skip(request->path, prefix);
    uint64_t id;
    peer_endpoints_cluster_id(core, request);
    if (!decimal(text, &id)) {
        http1_error(request, 404,
                    arena_printf(&request->arena, "member %.*s not found in cluster", (int)text.len, text.data));
        return;
    }
    struct promotion *promotion = arena_zalloc(&request->arena, sizeof *promotion);
    *promotion = (struct promotion){.core = core, .http = request};
    promotion->request.done = promoted;
    promotion->request.owner = promotion;
    request->state = promotion;
    request->on_abort = promotion_aborted;
    struct bytes token = http1_header(request, "authorization");
    promotion->request.token =
        token.len == 0 ? NULL : arena_printf(&request->arena, "%.*s", (int)token.len, (const char *)token.data);
    int error = may_promote(core, request);
    error = error != 0 ? error : core_member_promote(core, &promotion->request, id, true);
    if (error != 0) {
        promoted(&promotion->request, error, NULL);
    }
}

/* --- /downgrade/enabled ------------------------------------------------------------------------------------------- */

struct downgrade {
    struct core_request barrier;
    struct core *core;
    struct http1_request *request;
};

static void downgrade_answer(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct downgrade *downgrade = barrier->owner;
    struct http1_request *request = downgrade->request;
    peer_endpoints_cluster_id(downgrade->core, request);
    if (error != 0) {
        http1_error(request, 500, arena_printf(&request->arena, "failed linearized read: %s", error_text(error)));
        return;
    }
    const char *target;
    http1_respond_text(request, 200, "text/plain", kv_downgrade(core_kv(downgrade->core), &target) ? "true" : "false");
}

static void downgrade_aborted(struct http1_request *request)
{
    struct downgrade *downgrade = request->state;
    core_cancel(downgrade->core, &downgrade->barrier);
}

void peer_downgrade_enabled(struct core *core, struct http1_request *request)
{
    struct downgrade *downgrade = arena_zalloc(&request->arena, sizeof *downgrade);
    *downgrade = (struct downgrade){.core = core, .request = request};
    downgrade->barrier.done = downgrade_answer;
    downgrade->barrier.owner = downgrade;
    request->state = downgrade;
    request->on_abort = downgrade_aborted;
    int error = core_barrier(core, &downgrade->barrier);
    if (error != 0) {
        downgrade_answer(&downgrade->barrier, error, NULL);
    }
}

/* --- /raft/probing: for round trip times and clock differences ---------------------------------------------------- */

void peer_probing(struct http1_request *request)
{
    struct timespec now;
    struct tm utc;
    char second[32];
    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &utc);
    strftime(second, sizeof second, "%Y-%m-%dT%H:%M:%S", &utc);
    http1_respond_text(request, 200, "text/plain; charset=utf-8",
                       arena_printf(&request->arena, "{\"OK\":true,\"Now\":\"%s.%09ldZ\"}\n", second, now.tv_nsec));
}
