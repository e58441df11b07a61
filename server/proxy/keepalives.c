/* Keeps the gRPC proxy's lease keepalive streams open when their member is lost. */
#include "server/proxy/keepalives.h"

#include "kv/rpc.pb-c.h"
#include "server/proxy/call_log.h"
#include "server/proxy/metadata.h"
#include "server/proxy/passage.h"

/* Members that refuse every stream at once must not keep the proxy in a loop. */
#define MAX_FAILURES 5

/* One client's stream. It lives in the arena of the client's call. */
struct keepalives {
    struct passage passage;
    struct members *members;
    struct buffer ids; /* the int64_t lease ID of each request, in the order in which members respond */
    size_t answered;   /* the bytes at the start of `ids` whose requests have a response */
    unsigned failures; /* streams to members that failed since the last response */
};

static void call_member(struct keepalives *k)
{
    struct passage *p = &k->passage;
    struct client_metadata metadata[METADATA_MAX];
    const size_t count = metadata_of(p->call, metadata);
    passage_start(p, k->members->client, metadata, count);
    for (size_t at = k->answered; at < k->ids.len; at += sizeof(int64_t)) {
        Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
        memcpy(&request.id, k->ids.data + at, sizeof request.id);
        client_send_message(p->upstream, &request.base);
    }
    if (p->half_closed) {
        client_half_close(p->upstream);
    }
}

static void on_request(struct passage *passage, ProtobufCMessage *message)
{
    struct keepalives *k = container_of(passage, struct keepalives, passage);
    const Etcdserverpb__LeaseKeepAliveRequest *request = (const Etcdserverpb__LeaseKeepAliveRequest *)message;
    call_log_request(passage->call, message);
    buffer_append(&k->ids, &request->id, sizeof request->id);
}

static bool on_response(struct passage *passage, struct arena *arena, struct bytes *message)
{
    struct keepalives *k = container_of(passage, struct keepalives, passage);
    (void)arena;
    call_log_response(passage->call, &(struct call_part){.bytes = *message}, 1);
    k->failures = 0;
    if (k->answered == k->ids.len) {
        return true;
    }
    k->answered += sizeof(int64_t);
    if (k->answered >= k->ids.len / 2) { /* dropping each ID by itself would take quadratic time */
        buffer_consume(&k->ids, k->answered);
        k->answered = 0;
    }
    return true;
}

static void on_end(struct passage *passage, enum grpc_code code, const char *text)
{
    struct keepalives *k = container_of(passage, struct keepalives, passage);
    if (!members_is_loss(code, text) || ++k->failures == MAX_FAILURES) {
        buffer_free(&k->ids);
        passage_finish(passage, code, text);
        return;
    }
    call_member(k);
    if (client_writable(passage->upstream)) {
        call_resume(passage->call); /* the lost member may have held it */
    }
}

static void on_cancel(struct passage *passage)
{
    buffer_free(&container_of(passage, struct keepalives, passage)->ids);
}

void keepalives_open(struct members *members, struct call *call)
{
    static const struct passage_hooks hooks = {
        .on_request = on_request, .on_response = on_response, .on_end = on_end, .on_cancel = on_cancel};
    struct keepalives *k = arena_zalloc(&call->arena, sizeof *k);
    passage_init(&k->passage, call, &hooks);
    k->members = members;
    call_member(k);
}
