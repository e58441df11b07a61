/* Batches spans and sends them with OTLP. */
#include "grpc/service/observe/trace_export.h"

#include "base/log.h"
#include "base/version.h"
#include "grpc/client/client.h"
#include "grpc/service/observe/trace_variables.h"
#include <stdlib.h>

/* As in etcd, a batch is sent when it is full or BATCH_MS old, and at most QUEUE_BATCHES batches are kept. */
#define BATCH_SPANS 512
#define BATCH_MS 5000
#define QUEUE_BATCHES 4

#define SEND_MS 10000
#define FINISH_MS 3000
#define QUIET_MS 60000 /* minimum interval between warnings about failed exports */

struct batch {
    struct list node;
    struct arena arena;
    Otlp__Span *spans[TRACE_SCOPES][BATCH_SPANS];
    size_t counts[TRACE_SCOPES];
};

struct trace_export {
    struct loop *loop;
    struct client *client;
    const char *address;
    struct arena arena;
    Otlp__Attribute *about[TRACE_PAIRS + 2];
    size_t about_count;
    struct batch *filling;
    struct list waiting; /* of batch.node */
    size_t waiting_count;
    struct batch *sending;
    struct client_call *call;
    struct loop_timer due, over;
    struct trace_export_counts counts;
    uint64_t logged_ms, finish_ms;
    bool unreachable; /* a connection attempt failed since the last successful export */
};

static size_t batch_spans(const struct batch *batch)
{
    return batch->counts[TRACE_CALLS] + batch->counts[TRACE_INSIDE];
}

static void batch_free(struct batch *batch)
{
    if (batch != NULL) {
        arena_free(&batch->arena);
        free(batch);
    }
}

/* --- the export request ------------------------------------------------------------------------------------------- */

static Otlp__Attribute *text_attribute(struct arena *arena, const char *key, const char *text)
{
    Otlp__Attribute *attribute = arena_alloc(arena, sizeof *attribute);
    Otlp__Value *value = arena_alloc(arena, sizeof *value);
    otlp__attribute__init(attribute);
    otlp__value__init(value);
    attribute->key = (char *)(uintptr_t)key;
    attribute->value = value;
    value->value_case = OTLP__VALUE__VALUE_TEXT;
    value->text = (char *)(uintptr_t)text;
    return attribute;
}

static void send_message(struct trace_export *e, struct client_call *call, struct batch *batch)
{
    Otlp__Resource resource = OTLP__RESOURCE__INIT;
    resource.attributes = e->about;
    resource.n_attributes = e->about_count;
    Otlp__Scope scopes[TRACE_SCOPES] = {OTLP__SCOPE__INIT, OTLP__SCOPE__INIT};
    scopes[TRACE_CALLS].name = "kedge/grpc";
    scopes[TRACE_CALLS].version = VERSION_KEDGE;
    scopes[TRACE_INSIDE].name = "go.etcd.io/etcd";
    Otlp__ScopeSpans groups[TRACE_SCOPES] = {OTLP__SCOPE_SPANS__INIT, OTLP__SCOPE_SPANS__INIT}, *list[TRACE_SCOPES];
    Otlp__ResourceSpans all = OTLP__RESOURCE_SPANS__INIT, *one = &all;
    for (size_t i = 0; i < TRACE_SCOPES; i++) {
        groups[i].scope = &scopes[i];
        groups[i].spans = batch->spans[i];
        groups[i].n_spans = batch->counts[i];
        list[all.n_scope_spans] = &groups[i];
        all.n_scope_spans += batch->counts[i] > 0;
    }
    all.resource = &resource;
    all.scope_spans = list;
    Otlp__ExportRequest request = OTLP__EXPORT_REQUEST__INIT;
    request.n_resource_spans = 1;
    request.resource_spans = &one;
    client_send_message(call, &request.base);
    client_half_close(call);
}

/* --- sending batches, one at a time ------------------------------------------------------------------------------- */

static void send_next(struct trace_export *e);

static void log_failure(struct trace_export *e, const char *text)
{
    uint64_t now = loop_now_ms(e->loop);
    if (e->logged_ms == 0 || now >= e->logged_ms + QUIET_MS) {
        e->logged_ms = now;
        log_warn("failed to send spans to the collector", log_str("address", e->address), log_str("error", text),
                 log_uint("dropped", e->counts.dropped));
    }
}

static void ended(struct client_call *call, enum grpc_code code, const char *text)
{
    struct trace_export *e = client_call_state(call);
    size_t count = batch_spans(e->sending);
    batch_free(e->sending);
    e->sending = NULL;
    e->call = NULL;
    if (code == GRPC_OK) {
        e->unreachable = false;
        e->counts.sent += count;
    } else {
        e->counts.dropped += count;
        log_failure(e, text);
    }
    send_next(e);
    loop_again(e->loop);
}

static void send_next(struct trace_export *e)
{
    static const struct client_handler handler = {.on_end = ended};
    if (e->sending != NULL || list_empty(&e->waiting)) {
        return;
    }
    e->sending = list_first(&e->waiting, struct batch, node);
    list_remove(&e->sending->node);
    e->waiting_count--;
    const struct client_call_options options = {.timeout_ms = SEND_MS, .state = e};
    e->call = client_open(e->client, "/opentelemetry.proto.collector.trace.v1.TraceService/Export", &handler, &options);
    send_message(e, e->call, e->sending);
}

static void close_batch(struct trace_export *e)
{
    loop_timer_stop(e->loop, &e->due);
    if (e->filling != NULL) {
        list_push_back(&e->waiting, &e->filling->node);
        e->waiting_count++;
        e->filling = NULL;
    }
    send_next(e);
}

static void batch_due(struct loop_timer *timer)
{
    close_batch(container_of(timer, struct trace_export, due));
}

Otlp__Span *trace_export_span(struct trace_export *e, enum trace_scope scope, struct arena **arena)
{
    if (e->filling != NULL && batch_spans(e->filling) == BATCH_SPANS) {
        close_batch(e);
    }
    if (e->filling == NULL && e->waiting_count + (e->sending != NULL) >= QUEUE_BATCHES) {
        e->counts.dropped++;
        return NULL;
    }
    if (e->filling == NULL) {
        e->filling = mem_zalloc(sizeof *e->filling);
        loop_timer_set(e->loop, &e->due, loop_now_ms(e->loop) + BATCH_MS);
    }
    struct batch *batch = e->filling;
    Otlp__Span *span = arena_alloc(&batch->arena, sizeof *span);
    otlp__span__init(span);
    batch->spans[scope][batch->counts[scope]++] = span;
    *arena = &batch->arena;
    return span;
}

/* --- setup and shutdown ------------------------------------------------------------------------------------------- */

static void not_reached(void *owner, struct client *client, uint64_t since_ms)
{
    (void)client, (void)since_ms;
    struct trace_export *e = owner;
    e->unreachable = true;
    loop_again(e->loop);
}

static void time_over(struct loop_timer *timer)
{
    (void)timer; /* only wakes the loop, so that trace_export_finish is called again */
}

static void read_variable(struct trace_export *e, enum trace_variable variable, const char *text,
                          struct trace_pairs *out)
{
    trace_variable_read(variable, text, &e->arena, out);
    if (out->first_ignored != 0) {
        log_warn("ignored an entry of an environment variable: expected KEY=VALUE pairs that commas separate",
                 log_str("environment-variable",
                         variable == TRACE_HEADERS ? "OTEL_EXPORTER_OTLP_HEADERS" : "OTEL_RESOURCE_ATTRIBUTES"),
                 log_uint("entry", out->first_ignored), log_uint("max-entries", TRACE_PAIRS));
    }
}

static void describe_resource(struct trace_export *e, const struct trace_export_options *options)
{
    struct trace_pairs attributes;
    read_variable(e, TRACE_ATTRIBUTES, options->attributes, &attributes);
    const struct client_metadata *more = attributes.items;
    e->about[e->about_count++] = text_attribute(&e->arena, "service.name", options->service);
    if (options->instance[0] != '\0') {
        e->about[e->about_count++] = text_attribute(&e->arena, "service.instance.id", options->instance);
    }
    for (size_t i = 0; i < attributes.count; i++) {
        bool known = strcmp(more[i].name, "service.name") == 0 ||
                     (options->instance[0] != '\0' && strcmp(more[i].name, "service.instance.id") == 0);
        if (!known) {
            e->about[e->about_count++] = text_attribute(&e->arena, more[i].name, (const char *)more[i].value.data);
        }
    }
}

struct trace_export *trace_export_new(struct loop *loop, const struct trace_export_options *options)
{
    struct trace_export *e = mem_zalloc(sizeof *e);
    const char *endpoints[] = {options->address, NULL};
    struct trace_pairs headers;
    read_variable(e, TRACE_HEADERS, options->headers, &headers);
    const struct client_options client = {.endpoints = endpoints,
                                          .metadata = headers.items,
                                          .metadata_count = headers.count,
                                          .on_waiting = not_reached,
                                          .owner = e};
    e->loop = loop;
    e->address = options->address;
    describe_resource(e, options);
    e->client = client_new(loop, &client);
    e->due.fire = batch_due;
    e->over.fire = time_over;
    list_init(&e->waiting);
    return e;
}

bool trace_export_finish(struct trace_export *e)
{
    uint64_t now = loop_now_ms(e->loop);
    close_batch(e);
    if (e->finish_ms == 0) {
        e->finish_ms = now + FINISH_MS;
        loop_timer_set(e->loop, &e->over, e->finish_ms);
    }
    return e->sending == NULL || e->unreachable || now >= e->finish_ms;
}

struct trace_export_counts trace_export_counts(const struct trace_export *e)
{
    return e->counts;
}

void trace_export_free(struct trace_export *e)
{
    if (e == NULL) {
        return;
    }
    while (!list_empty(&e->waiting)) {
        batch_free(container_of(list_pop_front(&e->waiting), struct batch, node));
    }
    client_free(e->client); /* ends the call */
    batch_free(e->filling);
    loop_timer_stop(e->loop, &e->due);
    loop_timer_stop(e->loop, &e->over);
    arena_free(&e->arena);
    free(e);
}
