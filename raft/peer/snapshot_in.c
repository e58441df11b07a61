/* Handles POST /raft/snapshot: a length, the Raft message, and then the database up to the end of the body. The body
 * is streamed at the pace of the transport's owner. */
#include "base/error.h"
#include "raft/peer/peer_impl.h"
#include <stdlib.h>

enum snapshot_in_state { SNAPSHOT_LENGTH, SNAPSHOT_MESSAGE, SNAPSHOT_DATA, SNAPSHOT_FINISHING };

struct incoming_snapshot {
    struct peer_snapshot snapshot; /* the part that the owner sees */
    struct list node;              /* in transport.snapshots_in */
    struct peer_transport *transport;
    struct http1_request *request;
    enum snapshot_in_state state;
    bool begun;          /* snapshot_begin has been called */
    bool counted, saved; /* for the sender's peer_counts */
    uint64_t length;
    struct buffer start; /* collects the length and the message */
    struct raft_message message;
    struct raft_message_owner owner;
    uint64_t started_ms;
    struct loop_later freeing;
};

static struct incoming_snapshot *incoming_of(struct peer_snapshot *snapshot)
{
    return container_of(snapshot, struct incoming_snapshot, snapshot);
}

static void free_snapshot(struct loop_later *later)
{
    struct incoming_snapshot *in = container_of(later, struct incoming_snapshot, freeing);
    raft_message_owner_free(&in->owner);
    buffer_free(&in->start);
    free(in);
}

/* Ends the transfer. The caller responds to the request, unless its connection is lost. */
static void forget(struct incoming_snapshot *in)
{
    struct peer *from = in->counted ? peer_find(in->transport, in->message.from) : NULL;
    if (from != NULL) {
        peer_snapshot_ends(&from->counts.snapshots_in, in->saved,
                           loop_now_ms(in->transport->config.loop) - in->started_ms);
    }
    list_remove(&in->node);
    in->request->on_abort = NULL;
    in->request = NULL;
    loop_later(in->transport->config.loop, &in->freeing, free_snapshot);
}

static void on_abort(struct http1_request *request)
{
    struct incoming_snapshot *in = request->state;
    const struct peer_config *config = &in->transport->config;
    forget(in);
    if (in->begun) {
        config->events->snapshot_abort(config->owner, &in->snapshot);
    }
}

static void refuse(struct incoming_snapshot *in, int status, const char *text)
{
    struct http1_request *request = in->request;
    const char *copy = arena_printf(&request->arena, "%s", text);
    forget(in);
    http1_error(request, status, copy);
}

static void undecodable(struct incoming_snapshot *in, const char *why)
{
    refuse(in, 400, arena_printf(&in->request->arena, "failed to decode raft message (%s)", why));
}

static void not_saved(struct incoming_snapshot *in, const char *why)
{
    refuse(in, 500, arena_printf(&in->request->arena, "failed to save KV snapshot (%s)", why));
}

/* Decodes and validates the complete message, then notifies the owner. */
static void accept_message(struct incoming_snapshot *in, struct bytes encoded)
{
    struct peer_transport *t = in->transport;
    const struct peer_config *config = &t->config;
    const struct raft_message *m = &in->message;
    int error = raft_message_decode(encoded, &in->message, &in->owner);
    if (error == ERR_MALFORMED) {
        undecodable(in, "proto: cannot parse invalid wire-format data");
        return;
    }
    if (error != 0 || m->type != RAFT_MSG_SNAPSHOT) { /* a local type gets the same response as any other wrong type */
        refuse(in, 400, "wrong raft message type");
        return;
    }
    if (m->to != config->member_id || m->term == 0 || m->snapshot.index == 0 || m->snapshot_conf == NULL ||
        config->events->was_removed(config->owner, m->from)) {
        struct http1_request *request = in->request;
        forget(in);
        peer_not_processed(request);
        return;
    }
    log_limited(LOG_INFO, 0, "receiving database snapshot", log_hex("local-member-id", config->member_id),
                log_hex("remote-snapshot-sender-id", m->from), log_uint("incoming-snapshot-index", m->snapshot.index),
                log_uint("incoming-snapshot-message-size-bytes", encoded.len));
    in->state = SNAPSHOT_DATA;
    in->snapshot.message = m;
    in->begun = true;
    struct peer *from = peer_find(t, m->from);
    if (from != NULL) {
        in->counted = true;
        peer_snapshot_begins(&from->counts.snapshots_in);
    }
    error = config->events->snapshot_begin(config->owner, &in->snapshot);
    if (error != 0) {
        in->begun = false;
        not_saved(in, error_text(error));
    }
}

static void deliver_data(struct incoming_snapshot *in, struct bytes data)
{
    const struct peer_config *config = &in->transport->config;
    if (data.len == 0) {
        return;
    }
    in->snapshot.received_bytes += data.len;
    if (!config->events->snapshot_data(config->owner, &in->snapshot, data) && in->request != NULL) {
        http1_body_pause(in->request);
    }
}

/* Consumes the bytes of *data that belong to the length and the message, which may arrive in any number of parts. */
static void take_start(struct incoming_snapshot *in, struct bytes *data)
{
    uint64_t wanted = in->state == SNAPSHOT_LENGTH ? 8 : 8 + in->length;
    uint64_t missing = wanted - in->start.len;
    size_t n = missing < data->len ? (size_t)missing : data->len;
    buffer_append(&in->start, data->data, n);
    *data = bytes_skip(*data, n);
    if (in->start.len < wanted) {
        return;
    }
    if (in->state == SNAPSHOT_MESSAGE) {
        accept_message(in, bytes_of(in->start.data + 8, in->start.len - 8));
        return;
    }
    in->length = get_be64(in->start.data);
    in->state = SNAPSHOT_MESSAGE;
    if (in->length > PEER_ENVELOPE_BYTES) {
        undecodable(in, "rafthttp: error limit exceeded");
    } else if (in->length == 0) {
        accept_message(in, (struct bytes){0});
    }
}

static void on_body(struct http1_request *request, struct bytes data)
{
    struct incoming_snapshot *in = request->state;
    while (in->request != NULL && in->state < SNAPSHOT_DATA && data.len > 0) {
        take_start(in, &data);
    }
    if (in->request != NULL && in->state == SNAPSHOT_DATA) {
        deliver_data(in, data);
    }
}

static void on_body_end(struct http1_request *request)
{
    struct incoming_snapshot *in = request->state;
    const struct peer_config *config = &in->transport->config;
    if (in->state != SNAPSHOT_DATA) {
        undecodable(in, in->start.len == 0 ? "EOF" : "unexpected EOF");
        return;
    }
    if (fence_conflicts(in->transport, request)) { /* this member may have learned its history during the transfer */
        not_saved(in, "the members have different cluster histories");
        config->events->snapshot_abort(config->owner, &in->snapshot);
        return;
    }
    in->state = SNAPSHOT_FINISHING;
    config->events->snapshot_finish(config->owner, &in->snapshot);
}

void peer_snapshot_more(struct peer_snapshot *snapshot)
{
    struct incoming_snapshot *in = incoming_of(snapshot);
    if (in->request != NULL) {
        http1_body_resume(in->request);
    }
}

void peer_snapshot_done(struct peer_snapshot *snapshot, int error, const char *reason)
{
    struct incoming_snapshot *in = incoming_of(snapshot);
    struct http1_request *request = in->request;
    const struct raft_message *m = &in->message;
    if (error != 0) {
        log_limited(LOG_WARN, m->from, "failed to save incoming database snapshot",
                    log_hex("remote-snapshot-sender-id", m->from),
                    log_uint("incoming-snapshot-index", m->snapshot.index),
                    log_str("error", reason != NULL ? reason : error_text(error)));
        not_saved(in, reason != NULL ? reason : error_text(error));
        return;
    }
    uint64_t took_ms = loop_now_ms(in->transport->config.loop) - in->started_ms;
    log_info("received and saved database snapshot", log_hex("local-member-id", in->transport->config.member_id),
             log_hex("remote-snapshot-sender-id", m->from), log_uint("incoming-snapshot-index", m->snapshot.index),
             log_uint("incoming-snapshot-size-bytes", snapshot->received_bytes),
             log_duration("download-took", took_ms * 1000000));
    in->saved = true;
    forget(in);
    http1_respond_text(request, 204, NULL, "");
}

void snapshot_in_take(struct peer_transport *t, struct http1_request *request)
{
    struct incoming_snapshot *in = mem_zalloc(sizeof *in);
    in->transport = t;
    in->request = request;
    in->started_ms = loop_now_ms(t->config.loop);
    list_push_back(&t->snapshots_in, &in->node);
    request->state = in;
    request->on_abort = on_abort;
    request->on_body = on_body;
    request->on_body_end = on_body_end;
}

void snapshot_in_close_all(struct peer_transport *t)
{
    list_each(node, &t->snapshots_in)
    {
        struct incoming_snapshot *in = container_of(node, struct incoming_snapshot, node);
        struct http1_request *request = in->request;
        on_abort(request);
        http1_stream_cut(request);
    }
}
