/* Formats and rate-limits the log lines for slow requests. */
#include "grpc/service/observe/slow.h"

#include "base/log.h"
#include "base/os/clock.h"
#include "base/pb/pb_text.h"
#include "base/text/escape.h"
#include "kv/kv.h"
#include "kv/raft_internal.pb-c.h"
#include <stdio.h>
#include <stdlib.h>

#define QUIET_MS 1000
#define TEXT_BYTES 1024 /* limit for a request's text; a key alone may be a megabyte long */
#define STEP_NS 1000000 /* shorter steps are not logged */
#define MAX_STEPS 3
#define TRACE_NS ((uint64_t)100000000)

/* A call that has just ended. */
struct ended {
    const struct call *call;
    uint64_t end_ns, took_ns;
    enum grpc_code code;
    struct bytes text;
    size_t sent_bytes;
};

/* A copy of the call's data for its log line, which may be written a second after the call is freed. */
struct slow_request {
    uint64_t took_ns;
    const char *method;    /* the route's path */
    const char *prefix;    /* "read-only range " */
    const char *name;      /* a write's field name in the Raft entry: "put" */
    const char *operation; /* the name in etcd's "trace" lines; NULL if it has none */
    char *detail;
    char *request, *error;
    int64_t begun_us;      /* wall-clock time */
    int64_t request_count; /* number of operations; -1 if it is not a KV request */
    char response[64], remote[64];
    size_t request_bytes, response_bytes;
    uint64_t answer_count;
    char steps[MAX_STEPS][96];
    size_t step_count;
};

static void free_request(struct slow_request *request)
{
    if (request != NULL) {
        free(request->request);
        free(request->detail);
        free(request->error);
        free(request);
    }
}

/* --- describing the request --------------------------------------------------------------------------------------- */

static const Etcdserverpb__TxnRequest *as_txn(const ProtobufCMessage *message)
{
    return message->descriptor == &etcdserverpb__txn_request__descriptor ? (const Etcdserverpb__TxnRequest *)message
                                                                         : NULL;
}

static bool is_range(const ProtobufCMessage *message)
{
    return message->descriptor == &etcdserverpb__range_request__descriptor;
}

static const char *prefix_of(const ProtobufCMessage *message)
{
    const Etcdserverpb__TxnRequest *txn = as_txn(message);
    return is_range(message) ? "read-only range " : txn != NULL && kv_txn_read_only(txn) ? "read-only txn " : "";
}

/* The request's field name in InternalRaftRequest ("put"), or NULL if it has none. */
static const char *name_in_log(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *entry = &etcdserverpb__internal_raft_request__descriptor;
    for (unsigned i = 0; i < entry->n_fields; i++) {
        if (entry->fields[i].descriptor == message->descriptor) {
            return entry->fields[i].name;
        }
    }
    return NULL;
}

/* Formats the request. Passwords and their hashes must never be logged. */
static char *request_text(const ProtobufCMessage *message)
{
    if (protobuf_c_message_descriptor_get_field_by_name(message->descriptor, "password") != NULL) {
        return mem_strdup("(redacted: contains a password)");
    }
    struct buffer out = {0};
    pb_text(message, &out, TEXT_BYTES);
    buffer_printf(&out, "%c", 0);
    return (char *)out.data; /* the caller frees it */
}

/* The "request count" field, computed as in etcd. */
static int64_t count_requests(const ProtobufCMessage *message)
{
    const Etcdserverpb__TxnRequest *txn = as_txn(message);
    if (txn != NULL) {
        return (int64_t)txn->n_success;
    }
    if (message->descriptor == &etcdserverpb__put_request__descriptor) {
        return 1;
    }
    return is_range(message) || message->descriptor == &etcdserverpb__delete_range_request__descriptor ? 0 : -1;
}

/* --- the fields of a "trace" line --------------------------------------------------------------------------------- */

static const char *operation_of(const ProtobufCMessage *message)
{
    return is_range(message)                                                      ? "range"
           : as_txn(message) != NULL                                              ? "transaction"
           : message->descriptor == &etcdserverpb__put_request__descriptor        ? "put"
           : message->descriptor == &etcdserverpb__compaction_request__descriptor ? "compact"
                                                                                  : NULL;
}

static void put_key(struct buffer *out, const char *name, ProtobufCBinaryData key)
{
    buffer_printf(out, "%s:", name);
    escape_text(out, bytes_of(key.data, key.len), TEXT_BYTES);
    buffer_printf(out, "; ");
}

static char *trace_detail(const struct call *call)
{
    struct buffer out = {0};
    buffer_printf(&out, "{");
    if (is_range(call->request)) {
        const Etcdserverpb__RangeRequest *range = (const Etcdserverpb__RangeRequest *)call->request;
        put_key(&out, "range_begin", range->key);
        put_key(&out, "range_end", range->range_end);
        buffer_printf(&out, "response_count:%llu; ", (unsigned long long)call->answer_count);
    } else if (as_txn(call->request) != NULL) {
        buffer_printf(&out, "read_only:%s; ", kv_txn_read_only(as_txn(call->request)) ? "true" : "false");
    } else if (call->request->descriptor == &etcdserverpb__put_request__descriptor) {
        put_key(&out, "key", ((const Etcdserverpb__PutRequest *)call->request)->key);
        buffer_printf(&out, "req_size:%zu; ", call->request_bytes);
    } else {
        buffer_printf(&out, "revision:%lld; ",
                      (long long)((const Etcdserverpb__CompactionRequest *)call->request)->revision);
    }
    buffer_printf(&out, "}%c", 0);
    return (char *)out.data; /* the caller frees it */
}

/* --- where the time went ------------------------------------------------------------------------------------------ */

static void add_step(struct slow_request *out, const char *name, uint64_t from_ns, uint64_t to_ns)
{
    if (from_ns != 0 && to_ns > from_ns && to_ns - from_ns >= STEP_NS) {
        snprintf(out->steps[out->step_count++], sizeof out->steps[0], "'%s'  (duration: %.3fms)", name,
                 (double)(to_ns - from_ns) / 1e6);
    }
}

/* Uses etcd's step names where they exist. A request that failed before agreement spent all its time waiting for it. A
 * serializable read has no agreement step. */
static void add_steps(struct slow_request *out, const struct call *call, uint64_t end_ns)
{
    const uint64_t *at = call->stage_ns;
    bool reads = out->prefix[0] != '\0';
    uint64_t agreed = at[CALL_AGREED] != 0 ? at[CALL_AGREED] : out->error != NULL ? end_ns : at[CALL_STARTED];
    add_step(out, "wait for requests before it", at[CALL_READ], at[CALL_STARTED]);
    add_step(out, reads ? "agreement among raft nodes before linearized reading" : "process raft request",
             at[CALL_STARTED], agreed);
    add_step(out, reads ? "range keys and assemble the response" : "apply", agreed, end_ns);
}

static struct slow_request *describe(const struct ended *e)
{
    const struct call *call = e->call;
    struct slow_request *out = mem_zalloc(sizeof *out);
    out->method = call->route->path;
    out->prefix = prefix_of(call->request);
    out->name = out->prefix[0] == '\0' ? name_in_log(call->request) : NULL;
    out->request = request_text(call->request);
    out->request_count = count_requests(call->request);
    out->begun_us = log_now_us() - (int64_t)(e->took_ns / 1000);
    out->request_bytes = call->request_bytes;
    out->took_ns = e->took_ns;
    out->response_bytes = e->sent_bytes;
    out->answer_count = call->answer_count;
    snprintf(out->remote, sizeof out->remote, "%s", call->peer);
    if (e->code != GRPC_OK) {
        out->error = mem_printf("%.*s", (int)e->text.len, (const char *)e->text.data);
    } else if (is_range(call->request)) {
        snprintf(out->response, sizeof out->response, "range_response_count:%llu size:%zu",
                 (unsigned long long)call->answer_count, e->sent_bytes);
    } else {
        snprintf(out->response, sizeof out->response, "size:%zu", e->sent_bytes);
    }
    out->operation = operation_of(call->request);
    out->detail = out->operation == NULL ? NULL : trace_detail(call);
    add_steps(out, call, e->end_ns);
    return out;
}

/* --- the lines ---------------------------------------------------------------------------------------------------- */

static void print_apply(const struct slow_line *line, const struct slow_request *r, uint64_t others)
{
    const char *steps[MAX_STEPS + 1] = {0};
    for (size_t i = 0; i < r->step_count; i++) {
        steps[i] = r->steps[i];
    }
    char *request = r->name == NULL ? mem_strdup(r->request) : mem_printf("%s:<%s>", r->name, r->request);
    const struct log_field fields[] = {
        log_duration("took", r->took_ns), log_duration("expected-duration", line->limit_ns),
        log_str("prefix", r->prefix),     log_str("request", request),
        log_str("response", r->response), log_strs("steps", steps),
        log_str("remote", r->remote),     log_uint("others", others),
        log_str("error", r->error)};
    size_t count = sizeof fields / sizeof fields[0] - (r->error == NULL);
    log_write(LOG_WARN, __FILE__, __LINE__, "apply request took too long", fields, count);
    free(request);
}

static void print_unary(const struct slow_line *line, const struct slow_request *r, uint64_t others)
{
    (void)line;
    log_warn("request stats", log_time("start time", r->begun_us), log_duration("time spent", r->took_ns),
             log_str("remote", r->remote), log_str("response type", r->method),
             log_int("request count", r->request_count), log_uint("request size", r->request_bytes),
             log_uint("response count", r->answer_count), log_uint("response size", r->response_bytes),
             log_str("request content", r->request), log_uint("others", others));
}

static void print_trace(const struct slow_line *line, const struct slow_request *r, uint64_t others)
{
    (void)line;
    const char *steps[MAX_STEPS + 1] = {0};
    for (size_t i = 0; i < r->step_count; i++) {
        steps[i] = r->steps[i];
    }
    log_info("trace", log_int("trace_id", r->begun_us & INT32_MAX), log_str("operation", r->operation),
             log_str("detail", r->detail), log_duration("duration", r->took_ns), log_time("start", r->begun_us),
             log_time("end", r->begun_us + (int64_t)(r->took_ns / 1000)), log_strs("steps", steps),
             log_uint("step_count", r->step_count), log_uint("others", others));
}

static void print(struct slow_line *line, const struct slow_request *request, uint64_t others)
{
    line->print(line, request, others);
    loop_timer_set(line->loop, &line->quiet, loop_now_ms(line->loop) + QUIET_MS);
}

static void quiet_over(struct loop_timer *timer)
{
    struct slow_line *line = container_of(timer, struct slow_line, quiet);
    struct slow_request *slowest = line->slowest;
    if (slowest != NULL) {
        line->slowest = NULL;
        print(line, slowest, line->others - 1);
        line->others = 0;
        free_request(slowest);
    }
}

/* --- choosing the requests to log --------------------------------------------------------------------------------- */

static void consider(struct slow_line *line, const struct ended *e)
{
    if (e->took_ns <= line->limit_ns) {
        return;
    }
    bool quiet = line->quiet.node.slot != 0;
    line->others += quiet;
    if (quiet && line->slowest != NULL && line->slowest->took_ns >= e->took_ns) {
        return;
    }
    struct slow_request *request = describe(e);
    if (quiet) {
        free_request(line->slowest);
        line->slowest = request;
    } else {
        print(line, request, 0);
        free_request(request);
    }
}

/* Returns true for a read or write. Compaction is excluded: it can wait for its deletes, and has its own log line. */
static bool is_applied(const ProtobufCMessage *message)
{
    return is_range(message) ||
           (name_in_log(message) != NULL && message->descriptor != &etcdserverpb__compaction_request__descriptor);
}

void slow_observe(struct slow *slow, const struct call *call, enum grpc_code code, struct bytes text, size_t sent_bytes)
{
    if (call->request == NULL || call->route->kind != CALL_UNARY) {
        return;
    }
    struct ended e = {.call = call, .code = code, .text = text, .sent_bytes = sent_bytes};
    e.end_ns = call->stage_ns[CALL_ANSWERED] != 0 ? call->stage_ns[CALL_ANSWERED] : clock_monotonic_ns();
    e.took_ns = e.end_ns - call->stage_ns[CALL_READ];
    if (e.took_ns > slow->apply.limit_ns && is_applied(call->request)) {
        slow->applied++;
        consider(&slow->apply, &e);
    }
    consider(&slow->unary, &e);
    if (e.took_ns > TRACE_NS && log_enabled(LOG_INFO) && operation_of(call->request) != NULL) {
        consider(&slow->trace, &e);
    }
}

static void line_init(struct slow_line *line, struct loop *loop,
                      void (*print_it)(const struct slow_line *line, const struct slow_request *request,
                                       uint64_t others))
{
    line->loop = loop;
    line->quiet.fire = quiet_over;
    line->print = print_it;
}

void slow_init(struct slow *slow, struct loop *loop)
{
    line_init(&slow->apply, loop, print_apply);
    line_init(&slow->unary, loop, print_unary);
    line_init(&slow->trace, loop, print_trace);
    slow->trace.limit_ns = TRACE_NS;
}

void slow_close(struct slow *slow)
{
    struct slow_line *lines[] = {&slow->apply, &slow->unary, &slow->trace};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        quiet_over(&lines[i]->quiet);
        loop_timer_stop(lines[i]->loop, &lines[i]->quiet);
    }
}
