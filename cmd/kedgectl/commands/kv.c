/* The get, put, del and compaction commands. */
#include "base/check.h"
#include "base/pb/pb.h"
#include "base/text/gotext.h"
#include "cmd/common/ops.h"
#include "cmd/common/session.h"
#include "cmd/kedgectl/commands/verbs.h"

/* --- get ---------------------------------------------------------------------------------------------------------- */

/* Merges one part of a streamed response: appends its key-value pairs, and takes its other fields if they are set. */
static void merge(struct arena *arena, Etcdserverpb__RangeResponse *whole, const Etcdserverpb__RangeResponse *part,
                  size_t *capacity)
{
    if (whole->n_kvs + part->n_kvs > *capacity) {
        *capacity = (whole->n_kvs + part->n_kvs) * 2;
        Mvccpb__KeyValue **more = arena_alloc(arena, *capacity * sizeof(Mvccpb__KeyValue *));
        if (whole->n_kvs > 0) {
            memcpy(more, whole->kvs, whole->n_kvs * sizeof *more);
        }
        whole->kvs = more;
    }
    if (part->n_kvs > 0) {
        memcpy(whole->kvs + whole->n_kvs, part->kvs, part->n_kvs * sizeof *part->kvs);
    }
    whole->n_kvs += part->n_kvs;
    whole->header = part->header != NULL ? part->header : whole->header;
    whole->more = part->more || whole->more;
    whole->count = part->count != 0 ? part->count : whole->count;
}

static const char *get_streamed(struct session *s, const Etcdserverpb__RangeRequest *request,
                                Etcdserverpb__RangeResponse *whole)
{
    struct arena *arena = &s->call->arena;
    struct client_stream *stream = client_stream_open(s->client, KV_RANGE_STREAM, s->timeout_ms);
    struct client_status status = {0};
    ProtobufCMessage *message;
    size_t capacity = 0;
    client_stream_send(stream, &request->base);
    client_stream_half_close(stream);
    while (client_stream_receive(stream, -1, &etcdserverpb__range_stream_response__descriptor, arena, &message,
                                 &status) > 0) {
        const Etcdserverpb__RangeStreamResponse *part = (const Etcdserverpb__RangeStreamResponse *)message;
        if (part->range_response != NULL) {
            merge(arena, whole, part->range_response, &capacity);
        }
    }
    client_stream_close(stream);
    return status.code == GRPC_OK ? NULL : session_failure(s, s->client, arena, &status, true);
}

static int print_get(struct session *s, const Etcdserverpb__RangeResponse *response)
{
    /* etcdctl 3.7 allows --count-only only in the fields format, so allowing it in others breaks no script. */
    s->printer.count_only = cli_bool(s->call, "count-only");
    s->printer.value_only = cli_bool(s->call, "print-value-only");
    if (s->printer.value_only && s->printer.format != PRINT_SIMPLE) {
        return cli_fail(CLI_BAD_ARGS, "print-value-only is only for `--write-out=simple`");
    }
    return printer_get(&s->printer, response);
}

int verb_get(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__RangeRequest request;
    Etcdserverpb__RangeResponse whole = ETCDSERVERPB__RANGE_RESPONSE__INIT, *response = &whole;
    int status = ops_get(call, &request);
    if (status != 0 || (status = session_open(&s, call)) != 0) {
        return status;
    }
    if (s.printer.format == PRINT_KUBERNETES && (request.keys_only || request.count_only)) {
        return session_end(&s, cli_fail(CLI_BAD_ARGS, "--write-out=kubernetes prints values. Omit it, or omit --%s",
                                        request.keys_only ? "keys-only" : "count-only"));
    }
    const char *error;
    ops_warn_extra_args(call, 2);
    if (cli_bool(call, "stream")) {
        error = s.no_time ? SESSION_TIMED_OUT : get_streamed(&s, &request, &whole);
    } else {
        struct session_call what = {KV_RANGE, true, s.timeout_ms};
        error = session_unary(&s, &what, &request.base, &etcdserverpb__range_response__descriptor,
                              (ProtobufCMessage **)&response);
    }
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : print_get(&s, response));
}

/* --- put, del, compaction ----------------------------------------------------------------------------------------- */

int verb_put(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__PutRequest request;
    Etcdserverpb__PutResponse *response;
    int status = ops_put(call, stdin, &request);
    if (status != 0 || (status = session_open(&s, call)) != 0) {
        return status;
    }
    ops_warn_extra_args(call, 2);
    struct session_call what = {KV_PUT, false, s.timeout_ms};
    const char *error = session_unary(&s, &what, &request.base, &etcdserverpb__put_response__descriptor,
                                      (ProtobufCMessage **)&response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_put(&s.printer, response));
}

int verb_del(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__DeleteRangeRequest request;
    Etcdserverpb__DeleteRangeResponse *response;
    int status = ops_delete(call, &request);
    if (status != 0 || (status = session_open(&s, call)) != 0) {
        return status;
    }
    struct session_call what = {KV_DELETE_RANGE, false, s.timeout_ms};
    const char *error = session_unary(&s, &what, &request.base, &etcdserverpb__delete_range_response__descriptor,
                                      (ProtobufCMessage **)&response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_delete(&s.printer, response));
}

int verb_compaction(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    ProtobufCMessage *response;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "compaction command needs 1 argument");
    }
    const char *error = gotext_int(&call->arena, call->args[0], 10, 64, &request.revision);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    request.physical = cli_bool(call, "physical");
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    struct session_call what = {KV_COMPACT, false, s.timeout_ms};
    error = session_unary(&s, &what, &request.base, &etcdserverpb__compaction_response__descriptor, &response);
    if (error == NULL) {
        buffer_printf(&s.printer.out, "compacted revision %lld\n", (long long)request.revision);
    }
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : 0);
}
