/* Moves the gRPC proxy's lease keepalive streams away from members that fail. */
#include "server/proxy/keepalives.h"

#include "base/log_limit.h"
#include "kv/rpc.pb-c.h"
#include "server/proxy/call_log.h"
#include "server/proxy/metadata.h"
#include "server/proxy/passage.h"

/* The response timeout doubles up to more than a member's request timeout, so that a slow cluster can respond. */
#define MIN_TIMEOUT_MS 1000
#define MAX_TIMEOUT_MS 16000

/* One client's stream. It lives in the arena of the client's call. */
struct keepalives {
    struct passage passage;
    struct members *members;
    struct buffer ids;       /* the int64_t lease ID of each request, in the order in which members respond */
    size_t responded_bytes;  /* the bytes at the start of `ids` whose requests have a response */
    struct loop_timer timer; /* the response timeout, or the retry delay while there is no stream to a member */
    uint64_t timeout_ms;
    uint64_t leaderless_since_ms; /* for members_may_be_electing */
    bool served;                  /* a member has responded */
};

static void set_timer(struct keepalives *k, uint64_t in_ms)
{
    loop_timer_set(k->members->loop, &k->timer, loop_now_ms(k->members->loop) + in_ms);
}

static void restart_timeout(struct keepalives *k)
{
    if (k->responded_bytes < k->ids.len) {
        set_timer(k, k->timeout_ms);
    } else {
        loop_timer_stop(k->members->loop, &k->timer);
    }
}

/* A renewal is safe to repeat, and the client gets only the response of the new member. */
static void call_member(struct keepalives *k)
{
    struct passage *p = &k->passage;
    struct client_metadata metadata[METADATA_MAX];
    const size_t count = metadata_of(p->call, metadata);
    passage_start(p, k->members->client, metadata, count);
    for (size_t at = k->responded_bytes; at < k->ids.len; at += sizeof(int64_t)) {
        Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
        memcpy(&request.id, k->ids.data + at, sizeof request.id);
        client_send_message(p->upstream, &request.base);
    }
    if (p->half_closed) {
        client_half_close(p->upstream);
    }
    restart_timeout(k);
}

static void on_timer(struct loop_timer *timer)
{
    struct keepalives *k = container_of(timer, struct keepalives, timer);
    struct passage *p = &k->passage;
    if (!call_writable(p->call)) { /* the responses wait for the client, not for the member */
        set_timer(k, k->timeout_ms);
        return;
    }
    if (p->upstream != NULL && k->timeout_ms < MAX_TIMEOUT_MS) {
        k->timeout_ms *= 2;
    }
    passage_abandon(p);
    call_member(k);
    if (client_writable(p->upstream)) {
        call_resume(p->call);
    }
}

static void on_request(struct passage *passage, ProtobufCMessage *message)
{
    struct keepalives *k = container_of(passage, struct keepalives, passage);
    const Etcdserverpb__LeaseKeepAliveRequest *request = (const Etcdserverpb__LeaseKeepAliveRequest *)message;
    call_log_request(passage->call, message);
    if (passage->upstream != NULL && k->responded_bytes == k->ids.len) {
        set_timer(k, k->timeout_ms);
    }
    buffer_append(&k->ids, &request->id, sizeof request->id);
}

static bool on_response(struct passage *passage, struct arena *arena, struct bytes *message)
{
    struct keepalives *k = container_of(passage, struct keepalives, passage);
    (void)arena;
    call_log_response(passage->call, &(struct call_part){.bytes = *message}, 1);
    if (k->responded_bytes == k->ids.len) {
        return true;
    }
    k->responded_bytes += sizeof(int64_t);
    if (k->responded_bytes >= k->ids.len / 2) { /* removing one ID at a time would take quadratic time */
        buffer_consume(&k->ids, k->responded_bytes);
        k->responded_bytes = 0;
    }
    k->served = true;
    k->leaderless_since_ms = 0;
    k->timeout_ms = MIN_TIMEOUT_MS;
    restart_timeout(k);
    return true;
}

static void release(struct passage *passage)
{
    struct keepalives *k = container_of(passage, struct keepalives, passage);
    loop_timer_stop(k->members->loop, &k->timer);
    buffer_free(&k->ids);
}

static bool may_retry(struct keepalives *k, enum grpc_code code, const char *text)
{
    if (!k->served) { /* the endpoints may all be learners */
        return members_is_loss(code, text) && strcmp(text, error_text(ERR_NOT_SUPPORTED_FOR_LEARNER)) != 0;
    }
    if (members_is_loss(code, text)) {
        return true;
    }
    return !k->passage.responded && members_may_be_electing(k->members, text, &k->leaderless_since_ms);
}

static void on_end(struct passage *passage, enum grpc_code code, const char *text)
{
    struct keepalives *k = container_of(passage, struct keepalives, passage);
    if (!may_retry(k, code, text)) {
        release(passage);
        passage_finish(passage, code, text);
        return;
    }
    log_limited(LOG_WARN, 0, "a lease keepalive stream to a member failed; retrying", log_str("error", text));
    set_timer(k, MEMBERS_RETRY_DELAY_MS);
}

void keepalives_open(struct members *members, struct call *call)
{
    static const struct passage_hooks hooks = {
        .on_request = on_request, .on_response = on_response, .on_end = on_end, .on_cancel = release};
    struct keepalives *k = arena_zalloc(&call->arena, sizeof *k);
    *k = (struct keepalives){.members = members, .timer.fire = on_timer, .timeout_ms = MIN_TIMEOUT_MS};
    passage_init(&k->passage, call, &hooks);
    call_member(k);
}
