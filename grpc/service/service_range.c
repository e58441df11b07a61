/* KV.Range. A single-key get is served at once if it is in memory. Any other range is resolved first, so that the response length is
 * known. A small response is then built in full; a large one is encoded key by key as the client reads it. */
#include "grpc/service/service_range.h"

#include "base/check.h"
#include "grpc/service/range_fetch.h"

struct range_call {
    struct core_range range;
    struct call_source source;
    struct call *call;
    struct services *services;
    const Etcdserverpb__RangeRequest *request;
    struct core_request barrier; /* for a single-key get */
    uint8_t head[RANGE_EDGE_MAX], tail[RANGE_EDGE_MAX];
    size_t head_len, tail_len, head_sent, tail_sent;
    bool kvs_done;
    struct range_fetch *fetch; /* non-NULL while records are being read from disk */
    uint8_t *whole;            /* buffer of a small response; whole_made bytes are filled */
    size_t whole_len, whole_made;
};

size_t range_head_encode(const struct core *core, int64_t revision, uint8_t *out)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    core_header(core, &header, false);
    const uint64_t fields[] = {header.cluster_id, header.member_id, (uint64_t)revision, header.raft_term};
    size_t n = 2;
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        if (fields[i] != 0) {
            out[n++] = (uint8_t)((i + 1) << 3); /* tag of field i + 1, a varint */
            n += varint_put(out + n, fields[i]);
        }
    }
    out[0] = 0x0a; /* field 1, a message; shorter than 128 bytes */
    out[1] = (uint8_t)(n - 2);
    return n;
}

size_t range_tail_encode(const struct kv_range *range, uint8_t *out)
{
    size_t n = 0;
    if (range->more) {
        out[n++] = 0x18; /* field 3, bool */
        out[n++] = 1;
    }
    if (range->count != 0) {
        out[n++] = 0x20; /* field 4, int64 */
        n += varint_put(out + n, (uint64_t)range->count);
    }
    return n;
}

/* --- large responses ---------------------------------------------------------------------------------------------- */

void range_fail_too_large(struct call *call, uint64_t length)
{
    call_fail_text(call, GRPC_RESOURCE_EXHAUSTED, "trying to send message larger than max (%llu vs. %llu)",
                   (unsigned long long)length, (unsigned long long)MAX_SEND_BYTES);
}

static size_t take(uint8_t *out, size_t cap, const uint8_t *edge, size_t len, size_t *sent)
{
    size_t n = len - *sent < cap ? len - *sent : cap;
    memcpy(out, edge + *sent, n);
    *sent += n;
    return n;
}

static void fetched(void *owner);

static ssize_t source_read(struct call_source *source, uint8_t *out, size_t cap)
{
    struct range_call *range = container_of(source, struct range_call, source);
    size_t n = take(out, cap, range->head, range->head_len, &range->head_sent);
    while (n < cap && !range->kvs_done && range->fetch == NULL) {
        size_t got = 0;
        int progress = kv_range_read(&range->range.range, out + n, cap - n, &got);
        if (progress < 0) {
            return progress;
        }
        n += got;
        range->kvs_done = progress == KV_DONE;
        if (progress == KV_COLD) {
            range->fetch = range_fetch_start(range->services, &range->range.range, fetched, range);
        }
    }
    if (range->kvs_done) {
        n += take(out + n, cap - n, range->tail, range->tail_len, &range->tail_sent);
    }
    return (ssize_t)n;
}

static void source_end(struct call_source *source)
{
    struct range_call *range = container_of(source, struct range_call, source);
    range_fetch_cancel(range->fetch);
    range->fetch = NULL;
    kv_range_end(&range->range.range);
}

/* --- small responses ---------------------------------------------------------------------------------------------- */

static void reply_whole(struct range_call *range)
{
    size_t length = range->whole_len;
    while (range->whole_made < length && range->fetch == NULL) {
        uint8_t *out = range->whole + range->whole_made;
        ssize_t n = source_read(&range->source, out, length - range->whole_made);
        if (n < 0) {
            kv_range_end(&range->range.range);
            call_fail(range->call, (int)n);
            return;
        }
        range->whole_made += (size_t)n;
    }
    if (range->whole_made == length) {
        kv_range_end(&range->range.range);
        call_reply_encoded(range->call, bytes_of(range->whole, length), false);
    }
}

static void fetched(void *owner)
{
    struct range_call *range = owner;
    range->fetch = NULL;
    if (range->whole != NULL) {
        reply_whole(range);
    } else {
        call_source_ready(range->call);
    }
}

static void resume(void *owner)
{
    struct range_call *range = owner;
    range->fetch = NULL;
    core_range_resume(&range->range);
    loop_again(range->services->loop);
}

static void cold(struct core_range *core_range)
{
    struct range_call *range = core_range->owner;
    range->fetch = range_fetch_start(range->services, &core_range->range, resume, range);
}

static void resolved(struct core_range *core_range, int error)
{
    struct range_call *range = core_range->owner;
    service_agreed(range->call, core_range->agreed_ns);
    if (error != 0) {
        call_fail(range->call, error);
        return;
    }
    struct kv_range *kv_range = &range->range.range;
    range->head_len = range_head_encode(range->services->core, kv_range->header_revision, range->head);
    range->tail_len = range_tail_encode(kv_range, range->tail);
    range->kvs_done = kv_range->kvs_bytes == 0;
    range->call->answer_count = kv_range->kvs;
    uint64_t length = range->head_len + kv_range->kvs_bytes + range->tail_len;
    if (length > MAX_SEND_BYTES) {
        kv_range_end(kv_range);
        range_fail_too_large(range->call, length);
    } else if (length <= BUILD_WHOLE_BYTES) {
        range->whole = arena_alloc(&range->call->arena, length + 1);
        range->whole_len = (size_t)length;
        reply_whole(range);
    } else {
        call_reply_stream(range->call, length, &range->source);
    }
}

static void range_cancelled(struct call *call, int reason)
{
    (void)reason;
    struct range_call *range = call->state;
    core_cancel(range->services->core, &range->barrier);
    core_range_cancel(&range->range);
    if (range->fetch != NULL) {
        source_end(&range->source);
    }
}

/* --- single-key gets ---------------------------------------------------------------------------------------------- */

static int who_asks(void *owner, struct auth_who *who)
{
    struct range_call *range = owner;
    return access_who(range->services, range->call, who);
}

static int permit(struct range_call *range)
{
    struct auth_who who;
    int error = who_asks(range, &who);
    return error != 0 ? error : kv_permit_range(core_kv(range->services->core), &who, range->request);
}

/* Responds with one record, or none. kv_get left RANGE_EDGE_MAX bytes around it, so the response is built in place. */
static void reply_one(struct range_call *range, struct bytes row)
{
    struct core *core = range->services->core;
    uint8_t head[RANGE_EDGE_MAX];
    size_t len = range_head_encode(core, kv_revision(core_kv(core)), head);
    range->call->answer_count = row.data != NULL;
    if (row.data == NULL) {
        call_reply_encoded(range->call, bytes_of(head, len), true);
        return;
    }
    head[len++] = 0x12; /* field 2, a message */
    len += varint_put(head + len, row.len);
    uint8_t *answer = (uint8_t *)(uintptr_t)row.data - len;
    memcpy(answer, head, len);
    len += row.len;
    len += range_tail_encode(&(struct kv_range){.count = 1}, answer + len);
    call_reply_encoded(range->call, bytes_of(answer, len), false);
}

static struct bytes key_of(const struct range_call *range)
{
    return bytes_of(range->request->key.data, range->request->key.len);
}

/* The fast path for one key. Returns false if the request needs the general range path. */
static bool get(struct range_call *range)
{
    struct bytes row;
    int error = permit(range);
    if (error != 0) {
        call_fail(range->call, error);
        return true;
    }
    if (!kv_get(core_kv(range->services->core), range->request, &range->call->arena, RANGE_EDGE_MAX, &row, &error)) {
        return false;
    }
    if (error != 0) {
        call_fail(range->call, error);
        return true;
    }
    if (!range->request->serializable) {
        core_key_read(range->services->core, key_of(range), row.data != NULL);
    }
    reply_one(range, row);
    return true;
}

static void start(struct range_call *range)
{
    int error = core_range(range->services->core, &range->range, range->request);
    if (error != 0) {
        call_fail(range->call, error);
    }
}

static void get_allowed(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct range_call *range = barrier->owner;
    service_agreed(range->call, barrier->agreed_ns);
    if (error != 0) {
        call_fail(range->call, error);
    } else if (!get(range)) {
        /* The read is already linearizable, and needs no second barrier. */
        Etcdserverpb__RangeRequest *passed = arena_alloc(&range->call->arena, sizeof *passed);
        *passed = *range->request;
        passed->serializable = true;
        range->request = passed;
        range->range.agreed_ns = barrier->agreed_ns;
        start(range);
    }
}

void service_range(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = range_cancelled};
    struct services *services = service;
    const Etcdserverpb__RangeRequest *request = (const Etcdserverpb__RangeRequest *)message;
    int error = services_refuse_learner(services, request) ? ERR_NOT_SUPPORTED_FOR_LEARNER : kv_check_range(request);
    if (error != 0) {
        call_fail(call, error);
        return;
    }
    struct range_call *range = arena_zalloc(&call->arena, sizeof *range);
    range->call = call;
    range->services = services;
    range->request = request;
    range->range.done = resolved;
    range->range.cold = cold;
    range->range.owner = range;
    range->range.who = who_asks;
    range->source = (struct call_source){.read = source_read, .end = source_end};
    call->state = range;
    call->handler = &handler;
    if (request->range_end.len > 0) {
        start(range);
        return;
    }
    if (request->serializable) {
        if (!get(range)) {
            start(range);
        }
        return;
    }
    range->barrier = (struct core_request){.done = get_allowed, .owner = range};
    error = core_key_barrier(services->core, &range->barrier, key_of(range));
    if (error != 0) {
        call_fail(call, error);
    }
}
