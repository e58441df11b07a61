/* kedgepb.Insight/History: how keys changed, who changed them, and when. The changes come from the MVCC store. Only
 * the member that served a write knows its author (grpc/service/observe/write_attribution.h), so clients ask all
 * members. */
#include "grpc/insight.pb-c.h"
#include "grpc/service/observe/write_attribution.h"
#include "grpc/service/services.h"
#include <inttypes.h>
#include <stdlib.h>

#define DEFAULT_LIMIT 50
#define LIMIT_MAX 10000
#define ROWS_A_TURN 16 /* small, because each record may need a disk read */

struct history_call {
    struct service_task task;
    struct services *services;
    struct call *call;
    struct kv_changes walk;
    size_t limit;
    Kedgepb__Change **changes; /* in the call's arena; capacity is twice the limit */
    size_t count;
    int64_t floor; /* changes below this revision are skipped */
    bool gathered, more;
    size_t completed;
};

static void end(struct history_call *h)
{
    service_task_remove(&h->task);
    kv_changes_end(&h->walk);
}

static void cancelled(struct call *call, int reason)
{
    (void)reason;
    end(call->state);
}

/* --- collecting the newest changes -------------------------------------------------------------------------------- */

static int newer(const void *a, const void *b)
{
    const Kedgepb__Change *x = *(Kedgepb__Change *const *)a, *y = *(Kedgepb__Change *const *)b;
    return x->revision != y->revision
               ? (x->revision < y->revision) - (x->revision > y->revision)
               : bytes_compare(bytes_of(x->key.data, x->key.len), bytes_of(y->key.data, y->key.len));
}

static void trim(struct history_call *h)
{
    if (h->count > 1) {
        qsort(h->changes, h->count, sizeof *h->changes, newer);
    }
    if (h->count > h->limit) {
        h->count = h->limit;
        h->more = true;
        h->floor = h->changes[h->limit - 1]->revision;
    }
}

static void take(void *arg, const struct kv_change *change)
{
    struct history_call *h = arg;
    if (change->revision < h->floor) {
        return;
    }
    if (h->count == 2 * h->limit) {
        trim(h);
    }
    Kedgepb__Change *message = arena_alloc(&h->call->arena, sizeof *message);
    struct bytes key = arena_copy(&h->call->arena, change->key);
    kedgepb__change__init(message);
    message->key = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)key.data, .len = key.len};
    message->revision = change->revision;
    message->create_revision = change->created;
    message->version = change->version;
    message->bytes = change->bytes;
    h->changes[h->count++] = message;
}

/* --- author and time ---------------------------------------------------------------------------------------------- */

/* The lease of the written value. For a deletion, the lease of the deleted value, whose expiry may be the cause. */
static int64_t lease_behind(struct kv *kv, const Kedgepb__Change *change)
{
    struct buffer row = {0};
    struct row_fields fields = {0};
    struct bytes key = bytes_of(change->key.data, change->key.len);
    int error = kv_row_at(kv, key, change->version == 0 ? change->revision - 1 : change->revision, &row);
    if (error == 0 && row_decode(buffer_bytes(&row), &fields) != 0) {
        fields.lease = 0;
    }
    buffer_free(&row);
    return fields.lease;
}

static void complete(struct history_call *h, Kedgepb__Change *change)
{
    const struct author *author = write_attribution_find(h->services->authors, change->revision);
    struct kv *kv = core_kv(h->services->core);
    change->lease = lease_behind(kv, change);
    change->time = kv_time_of(kv, change->revision);
    if (author != NULL) { /* copied, because the author may be evicted before the response is sent */
        change->user = arena_printf(&h->call->arena, "%s", author->user);
        change->common_name = arena_printf(&h->call->arena, "%s", author->name);
        change->address = arena_printf(&h->call->arena, "%s", author->address);
        change->agent = arena_printf(&h->call->arena, "%s", author->agent);
    }
    if (author == &AUTHOR_CLUSTER) {
        change->agent = arena_printf(&h->call->arena, "expiry of lease %016" PRIx64, (uint64_t)change->lease);
    }
}

static void answer(struct history_call *h)
{
    struct call *call = h->call;
    Kedgepb__HistoryResponse response = KEDGEPB__HISTORY_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    int64_t compacted = kv_compact_revision(core_kv(h->services->core));
    core_header(h->services->core, &header, true);
    response.header = &header;
    response.changes = h->changes;
    response.n_changes = h->count;
    response.more = h->more;
    response.compact_revision = compacted > 0 ? compacted : 0;
    end(h);
    call_reply(call, &response.base);
}

static void step(struct service_task *task)
{
    struct history_call *h = container_of(task, struct history_call, task);
    if (!h->gathered) {
        h->gathered = kv_changes_step(core_kv(h->services->core), &h->walk, KV_BUDGET);
        if (h->gathered) {
            trim(h);
        }
        return;
    }
    for (unsigned i = 0; i < ROWS_A_TURN && h->completed < h->count; i++) {
        complete(h, h->changes[h->completed++]);
    }
    if (h->completed == h->count) {
        answer(h);
    }
}

/* The first revision after time_s, or 0 if the revision at that time is no longer known. */
static int64_t first_since(struct kv *kv, int64_t time_s)
{
    struct moment then;
    return kv_moment_at(kv, time_s, &then) != 0 ? 0 : then.revision == INT64_MAX ? INT64_MAX : then.revision + 1;
}

void service_history(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = cancelled};
    const Kedgepb__HistoryRequest *request = (const Kedgepb__HistoryRequest *)message;
    if (request->key.len == 0 || request->limit > LIMIT_MAX) {
        call_fail_text(call, GRPC_INVALID_ARGUMENT, "a key is required, and the limit must be at most %d", LIMIT_MAX);
        return;
    }
    struct history_call *h = arena_zalloc(&call->arena, sizeof *h);
    h->services = service;
    h->floor = request->since == 0 ? 0 : first_since(core_kv(h->services->core), request->since);
    h->call = call;
    h->limit = request->limit == 0 ? DEFAULT_LIMIT : request->limit;
    h->changes = arena_alloc(&call->arena, 2 * h->limit * sizeof(Kedgepb__Change *));
    kv_changes_begin(&h->walk, bytes_of(request->key.data, request->key.len),
                     bytes_of(request->range_end.data, request->range_end.len));
    h->walk.each = take;
    h->walk.arg = h;
    h->task.run = step;
    call->state = h;
    call->handler = &handler;
    service_task_add(h->services, &h->task);
}
