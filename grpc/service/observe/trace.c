/* Decides which calls are traced, and builds their spans. */
#include "grpc/service/observe/trace.h"

#include "base/log.h"
#include "grpc/service/observe/trace_inside.h"
#include <ctype.h>

#define MILLION 1000000

/* --- the caller's context ----------------------------------------------------------------------------------------- */

/* Decodes `count` bytes of two hex digits each. Only lower case is valid. */
static bool read_hex(const uint8_t *text, uint8_t *out, size_t count)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < count; i++) {
        const char *high = memchr(digits, text[2 * i], 16), *low = memchr(digits, text[2 * i + 1], 16);
        if (high == NULL || low == NULL) {
            return false;
        }
        out[i] = (uint8_t)((high - digits) << 4 | (low - digits));
    }
    return true;
}

static bool all_zero(const uint8_t *bytes, size_t count)
{
    size_t i = 0;
    while (i < count && bytes[i] == 0) {
        i++;
    }
    return i == count;
}

/* The format is VERSION-TRACE-SPAN-FLAGS. Later versions may append more fields. */
bool trace_parent_read(struct bytes header, struct trace_parent *out)
{
    enum { TRACE = 3, SPAN = 36, FLAGS = 53, END = 55 };
    const uint8_t *text = header.data;
    uint8_t version, flags;
    if (header.len < END || text[TRACE - 1] != '-' || text[SPAN - 1] != '-' || text[FLAGS - 1] != '-' ||
        !read_hex(text, &version, 1) || !read_hex(text + TRACE, out->trace_id, 16) ||
        !read_hex(text + SPAN, out->span_id, 8) || !read_hex(text + FLAGS, &flags, 1)) {
        return false;
    }
    out->sampled = (flags & 1) != 0;
    bool fits = version == 0 ? header.len == END : version != 0xff && (header.len == END || text[END] == '-');
    return fits && !all_zero(out->trace_id, 16) && !all_zero(out->span_id, 8);
}

/* --- spans -------------------------------------------------------------------------------------------------------- */

/* What the spans of one call have in common. */
struct traced {
    struct trace *trace;
    const struct call *call;
    uint8_t trace_id[16];
    uint64_t since_1970_ns; /* the Unix time at which the monotonic clock was 0 */
};

static ProtobufCBinaryData put_id(struct arena *arena, const void *id, size_t len)
{
    struct bytes copy = arena_copy(arena, bytes_of(id, len));
    return (ProtobufCBinaryData){.len = len, .data = (uint8_t *)(uintptr_t)copy.data};
}

/* `parent` is a span ID of 8 bytes, or NULL for a root span. */
static Otlp__Span *add_span(const struct traced *traced, enum trace_scope scope, const uint8_t *parent,
                            uint64_t from_ns, uint64_t to_ns, struct arena **arena)
{
    Otlp__Span *span = trace_export_span(traced->trace->to, scope, arena);
    if (span != NULL) {
        uint64_t id = random_next(&traced->trace->random) | 1;
        span->trace_id = put_id(*arena, traced->trace_id, sizeof traced->trace_id);
        span->span_id = put_id(*arena, &id, sizeof id);
        span->parent_span_id = parent == NULL ? (ProtobufCBinaryData){0} : put_id(*arena, parent, 8);
        span->kind = OTLP__SPAN__KIND__INTERNAL;
        span->start_ns = traced->since_1970_ns + from_ns;
        span->end_ns = traced->since_1970_ns + (to_ns > from_ns ? to_ns : from_ns);
    }
    return span;
}

/* Adds consecutive spans for the call's stages. A stage that the call skipped gets no span. */
static void add_stages(const struct traced *traced, const uint8_t *parent, uint64_t end_ns)
{
    static const struct {
        enum call_stage ends;
        const char *name;
    } stages[] = {{CALL_STARTED, "waiting"},
                  {CALL_LOGGED, "log"},
                  {CALL_AGREED, "quorum"},
                  {CALL_ANSWERED, "apply"},
                  {CALL_FLUSHED, "answer"}};
    const uint64_t *at = traced->call->stage_ns;
    uint64_t from_ns = at[CALL_READ];
    for (size_t i = 0; i < sizeof stages / sizeof stages[0]; i++) {
        uint64_t to_ns = at[stages[i].ends] < end_ns ? at[stages[i].ends] : end_ns;
        struct arena *arena;
        Otlp__Span *span = to_ns > from_ns ? add_span(traced, TRACE_INSIDE, parent, from_ns, to_ns, &arena) : NULL;
        if (span != NULL) {
            span->name = (char *)(uintptr_t)stages[i].name;
        }
        from_ns = to_ns > from_ns ? to_ns : from_ns;
    }
}

static Otlp__Event *event(struct arena *arena, const char *name, uint64_t at_ns)
{
    Otlp__Event *event = arena_alloc(arena, sizeof *event);
    otlp__event__init(event);
    event->name = (char *)(uintptr_t)name;
    event->at_ns = at_ns;
    return event;
}

/* Adds the Raft events that etcd's spans have, under the same names, so that existing queries find them. */
static void add_events(const struct traced *traced, Otlp__Span *span, struct arena *arena)
{
    const uint64_t *at = traced->call->stage_ns;
    if (at[CALL_LOGGED] != 0) {
        span->events = arena_alloc(arena, 2 * sizeof *span->events);
        span->events[0] = event(arena, "Send raft proposal", traced->since_1970_ns + at[CALL_STARTED]);
        span->events[1] = event(arena, "Receive raft result", traced->since_1970_ns + at[CALL_ANSWERED]);
        span->n_events = 2;
    }
}

static void add_inside(const struct traced *traced, const uint8_t *parent, uint64_t end_ns)
{
    const uint64_t *at = traced->call->stage_ns;
    struct arena *arena;
    Otlp__Span *span = add_span(traced, TRACE_INSIDE, parent, at[CALL_STARTED], end_ns, &arena);
    if (span == NULL) {
        return;
    }
    if (!trace_inside(traced->call->request, span, arena)) {
        span->name = "call";
    }
    add_events(traced, span, arena);
    add_stages(traced, span->span_id.data, end_ns);
}

/* Converts "DeadlineExceeded" to "DEADLINE_EXCEEDED". */
static char *shout(struct arena *arena, const char *name)
{
    char *out = arena_alloc(arena, 2 * strlen(name) + 1), *end = out;
    for (const char *c = name; *c != '\0'; c++) {
        if (isupper(*c) && c > name && islower(c[-1])) {
            *end++ = '_';
        }
        *end++ = (char)toupper(*c);
    }
    *end = '\0';
    return out;
}

/* Returns true for server errors. As in gRPC's instrumentation, client errors do not mark the span as failed. */
static bool is_servers(enum grpc_code code)
{
    return code == GRPC_UNKNOWN || code == GRPC_DEADLINE_EXCEEDED || code == GRPC_UNIMPLEMENTED ||
           code == GRPC_INTERNAL || code == GRPC_UNAVAILABLE || code == GRPC_DATA_LOSS;
}

static void add_call(const struct traced *traced, const struct trace_parent *parent, enum grpc_code code,
                     struct bytes text)
{
    const struct call *call = traced->call;
    const uint64_t *at = call->stage_ns;
    uint64_t end_ns = at[CALL_FLUSHED] > at[CALL_ANSWERED] ? at[CALL_FLUSHED] : at[CALL_ANSWERED];
    end_ns = end_ns != 0 ? end_ns : clock_monotonic_ns();
    struct arena *arena;
    Otlp__Span *span =
        add_span(traced, TRACE_CALLS, parent == NULL ? NULL : parent->span_id, at[CALL_RECEIVED], end_ns, &arena);
    if (span == NULL) {
        return;
    }
    span->kind = OTLP__SPAN__KIND__SERVER;
    span->name = (char *)(uintptr_t)(call->route->path + 1);
    trace_attribute_text(span, arena, "rpc.system.name", bytes_str("grpc"));
    trace_attribute_text(span, arena, "rpc.method", bytes_str(span->name));
    trace_attribute_text(span, arena, "rpc.response.status_code", bytes_str(shout(arena, grpc_code_name(code))));
    if (is_servers(code)) {
        span->status = arena_alloc(arena, sizeof *span->status);
        otlp__status__init(span->status);
        span->status->code = OTLP__STATUS__CODE__ERROR;
        span->status->message = arena_printf(arena, "%.*s", (int)text.len, (const char *)text.data);
    }
    if (call->request != NULL) {
        add_inside(traced, span->span_id.data, end_ns);
    }
}

void trace_call(struct trace *trace, const struct call *call, enum grpc_code code, struct bytes text)
{
    if (trace->to == NULL) {
        return;
    }
    struct trace_parent parent;
    struct traced traced = {.trace = trace, .call = call};
    bool has_parent = trace_parent_read(call_metadata(call, "traceparent"), &parent);
    if (has_parent ? !parent.sampled : random_below(&trace->random, MILLION) >= trace->per_million) {
        return;
    }
    if (has_parent) {
        memcpy(traced.trace_id, parent.trace_id, sizeof traced.trace_id);
    } else {
        uint64_t id[2] = {random_next(&trace->random) | 1, random_next(&trace->random)};
        memcpy(traced.trace_id, id, sizeof traced.trace_id);
    }
    traced.since_1970_ns = (uint64_t)log_now_us() * 1000 - clock_monotonic_ns();
    add_call(&traced, has_parent ? &parent : NULL, code, text);
}
