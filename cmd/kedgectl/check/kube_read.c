/* The reads of check kubernetes: GETs, consistent reads from the watch cache, lists and counts (see kube_impl.h). */
#include "base/pb/wire.h"
#include "cmd/common/ops.h"
#include "cmd/kedgectl/check/kube_impl.h"
#include <stdlib.h>

#define PROGRESS_INTERVAL_NS (100 * KUBE_MS)
#define LIST_TIMEOUT_MS 60000
#define PAGE_KEYS 10000

/* --- consistent reads --------------------------------------------------------------------------------------------- */

static struct kube_read *new_read(struct kube_read read)
{
    struct kube_read *copy = mem_alloc(sizeof *copy);
    *copy = read;
    list_init(&copy->node);
    return copy;
}

/* A read that fails at once would look fast, so failures count only as errors. */
static void finish_read(struct kube_read *read, bool succeeded)
{
    if (succeeded && read->latency != NULL) {
        kube_latency_add(read->latency, clock_monotonic_ns() - read->due_ns);
    }
    list_remove(&read->node);
    if (read->done != NULL) {
        read->done(read->state);
    }
    free(read);
}

static void wait_for_watch(struct kube_read *read, int64_t revision)
{
    read->revision = revision;
    list_push_back(&read->watcher->server->kube->reads, &read->node);
}

void kube_await(struct kube_read read, int64_t revision)
{
    wait_for_watch(new_read(read), revision);
}

static void on_revision(struct kube_server *server, void *read, const ProtobufCMessage *response)
{
    const Etcdserverpb__RangeResponse *r = (const Etcdserverpb__RangeResponse *)response;
    (void)server;
    if (r == NULL || r->header == NULL) {
        finish_read(read, false);
        return;
    }
    wait_for_watch(read, r->header->revision);
}

static void on_object(struct kube_server *server, void *read, const ProtobufCMessage *response)
{
    (void)server;
    finish_read(read, response != NULL);
}

static void read_key(struct kube_read read, ProtobufCBinaryData key, kube_done *done)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = key;
    request.limit = 1;
    kube_call(read.watcher->server, read.watcher->resource, KV_RANGE, &request.base,
              &etcdserverpb__range_response__descriptor, done, new_read(read));
}

void kube_consistent_read(struct kube_read read)
{
    ProtobufCBinaryData key = kube_resource_prefix(read.watcher->server->kube, read.watcher->resource);
    key.len--; /* the API server reads the prefix without its last slash, which no object has as its key */
    read_key(read, key, on_revision);
}

void kube_get(struct kube_read read, uint64_t name)
{
    struct kube *k = read.watcher->server->kube;
    if (k->options->dialect_138) {
        kube_consistent_read(read);
        return;
    }
    read_key(read, kube_object_key(k, read.watcher->resource, name), on_object);
}

static void request_progress(struct kube_watcher *w, uint64_t now)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    if (w->created && now >= w->asked_ns + PROGRESS_INTERVAL_NS) {
        request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
        request.progress_request = &progress;
        client_send_message(w->call, &request.base);
        w->asked_ns = now;
    }
}

void kube_serve_reads(struct kube *k)
{
    uint64_t now = clock_monotonic_ns();
    for (struct list *node = k->reads.next, *next; node != &k->reads; node = next) {
        struct kube_read *read = container_of(node, struct kube_read, node);
        bool waiting = read->watcher->revision < read->revision && k->result->stopped == NULL;
        next = node->next;
        if (waiting && now - read->due_ns < KUBE_TIMEOUT_MS * KUBE_MS) {
            request_progress(read->watcher, now);
            continue;
        }
        if (waiting) {
            kube_error(k, "a consistent read timed out waiting for watch progress");
        }
        finish_read(read, read->watcher->revision >= read->revision);
    }
}

/* --- lists -------------------------------------------------------------------------------------------------------- */

struct listing {
    struct kube_server *server;
    unsigned resource;
    int64_t revision; /* 0 = the current one */
    uint64_t due_ns;
    struct buffer next_key;
    bool streamed, more;
};

static struct wire_field find_field(struct bytes message, uint32_t tag)
{
    struct wire_field field;
    while (wire_next(&message, &field) > 0) {
        if (field.tag == tag) {
            return field;
        }
    }
    return (struct wire_field){0};
}

/* A page can have 100 MB. Unpacking it would stall the schedule, so it is only skimmed. */
static void on_page(struct client_call *call, struct bytes message)
{
    enum { STREAM_RESPONSE = 1, HEADER = 1, KVS = 2, MORE = 3, HEADER_REVISION = 3, KV_KEY = 1 };
    struct listing *l = client_call_state(call);
    struct bytes page = l->streamed ? find_field(message, WIRE_TAG(STREAM_RESPONSE, WIRE_BYTES)).bytes : message;
    struct bytes last = {0};
    struct wire_field field;
    while (wire_next(&page, &field) > 0) {
        if (field.tag == WIRE_TAG(KVS, WIRE_BYTES)) {
            l->server->kube->result->listed_keys++;
            last = field.bytes;
        } else if (field.tag == WIRE_TAG(MORE, WIRE_VARINT)) {
            l->more = field.number != 0 && !l->streamed;
        } else if (field.tag == WIRE_TAG(HEADER, WIRE_BYTES) && l->revision == 0) {
            l->revision = (int64_t)find_field(field.bytes, WIRE_TAG(HEADER_REVISION, WIRE_VARINT)).number;
        }
    }
    if (l->more) {
        struct bytes key = find_field(last, WIRE_TAG(KV_KEY, WIRE_BYTES)).bytes;
        l->more = key.len > 0;
        l->next_key.len = 0;
        buffer_append(&l->next_key, key.data, key.len);
        buffer_append(&l->next_key, "", 1);
    }
}

static void request_page(struct listing *l);

static void on_page_end(struct client_call *call, enum grpc_code code, const char *text)
{
    struct listing *l = client_call_state(call);
    struct kube *k = l->server->kube;
    bool unsupported = l->streamed && code == GRPC_UNIMPLEMENTED;
    k->calls--;
    k->no_range_stream = k->no_range_stream || unsupported;
    if (k->result->stopped == NULL && (unsupported || (code == GRPC_OK && l->more))) {
        request_page(l);
        return;
    }
    if (code == GRPC_OK) {
        kube_latency_add(&k->result->list, clock_monotonic_ns() - l->due_ns);
    } else if (!unsupported) {
        kube_error(k, session_error(&k->scratch, code, text, true));
    }
    buffer_free(&l->next_key);
    free(l);
}

static void request_page(struct listing *l)
{
    static const struct client_handler handler = {.on_message = on_page, .on_end = on_page_end};
    struct kube *k = l->server->kube;
    struct client_call_options options = {.timeout_ms = LIST_TIMEOUT_MS, .state = l};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    ProtobufCBinaryData prefix = kube_resource_prefix(k, l->resource);
    l->streamed = !k->no_range_stream;
    l->more = false;
    request.key = l->next_key.len > 0 ? pb_binary(buffer_bytes(&l->next_key)) : prefix;
    request.range_end = ops_prefix_end(&k->scratch, prefix);
    request.revision = l->revision;
    request.limit = l->streamed ? 0 : PAGE_KEYS;
    struct client_call *call =
        client_open(l->server->clients[l->resource], l->streamed ? KV_RANGE_STREAM : KV_RANGE, &handler, &options);
    k->calls++;
    client_send_message(call, &request.base);
    client_half_close(call);
}

void kube_list(struct kube_server *server, unsigned resource, int64_t revision, uint64_t due_ns)
{
    struct listing *l = mem_alloc(sizeof *l);
    *l = (struct listing){.server = server, .resource = resource, .revision = revision, .due_ns = due_ns};
    request_page(l);
}

void kube_count(struct kube_server *server, unsigned resource)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = kube_resource_prefix(server->kube, resource);
    request.range_end = ops_prefix_end(&server->kube->scratch, request.key);
    request.count_only = true;
    kube_call(server, resource, KV_RANGE, &request.base, &etcdserverpb__range_response__descriptor, NULL, NULL);
}
