/* Sends a snapshot with POST /raft/snapshot: the Raft message, and then the database, streamed with backpressure. */
#include "base/error.h"
#include "raft/peer/peer_impl.h"
#include <inttypes.h>
#include <stdlib.h>

struct outgoing_snapshot {
    struct list node; /* in transport.snapshots_out */
    struct peer_transport *transport;
    uint64_t to;
    struct raft_position at;
    struct http1_client client;
    struct buffer envelope; /* the length and the encoded message */
    size_t envelope_sent;
    struct peer_source *source;
    uint64_t sent_bytes; /* database bytes so far */
    uint64_t started_ms; /* 0 = it never started */
    struct loop_timer refusal;
    struct loop_later freeing;
};

static void free_snapshot(struct loop_later *later)
{
    free(container_of(later, struct outgoing_snapshot, freeing));
}

/* Ends the transfer: closes the source, then reports the outcome. */
static void finish_transfer(struct outgoing_snapshot *snapshot, bool ok)
{
    struct peer_transport *t = snapshot->transport;
    struct peer_source *source = snapshot->source;
    uint64_t to = snapshot->to;
    struct peer *peer = peer_find(t, to);
    if (peer != NULL && snapshot->started_ms != 0) {
        peer_snapshot_ends(&peer->counts.snapshots_out, ok, loop_now_ms(t->config.loop) - snapshot->started_ms);
    }
    list_remove(&snapshot->node);
    t->snapshot_out_count--;
    http1_client_close(&snapshot->client);
    buffer_free(&snapshot->envelope);
    loop_timer_stop(t->config.loop, &snapshot->refusal);
    loop_later(t->config.loop, &snapshot->freeing, free_snapshot);
    source->transfer = NULL;
    source->close(source);
    t->config.events->snapshot_reported(t->config.owner, to, ok);
}

static void on_refusal(struct loop_timer *timer)
{
    finish_transfer(container_of(timer, struct outgoing_snapshot, refusal), false);
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct outgoing_snapshot *snapshot = client->owner;
    struct peer_transport *t = snapshot->transport;
    struct peer *peer = peer_find(t, snapshot->to);
    bool ok = failure == NULL && client->status == 204;
    bool removed = failure == NULL && client->status == 403;
    if (ok) {
        log_info("sent database snapshot", log_uint("snapshot-index", snapshot->at.index),
                 log_hex("remote-peer-id", snapshot->to), log_uint("bytes", snapshot->sent_bytes));
    } else {
        log_limited(LOG_WARN, snapshot->to, "failed to send database snapshot",
                    log_uint("snapshot-index", snapshot->at.index), log_hex("remote-peer-id", snapshot->to),
                    log_uint("bytes", snapshot->sent_bytes), log_int("status", client->status),
                    log_str("error", failure != NULL ? failure : "refused"));
    }
    if (peer != NULL && ok) {
        peer_active(peer);
    } else if (peer != NULL) {
        peer_inactive(peer, "post snapshot", failure != NULL ? failure : "refused");
        peer_unreachable(peer);
        peer_next_url(peer);
    }
    finish_transfer(snapshot, ok);
    if (removed) {
        t->config.events->removed(t->config.owner);
    }
}

static ssize_t fill_body(struct http1_client *client, uint8_t *out, size_t cap)
{
    struct outgoing_snapshot *snapshot = client->owner;
    size_t left = snapshot->envelope.len - snapshot->envelope_sent;
    if (left > 0) {
        size_t n = left < cap ? left : cap;
        memcpy(out, snapshot->envelope.data + snapshot->envelope_sent, n);
        snapshot->envelope_sent += n;
        return (ssize_t)n;
    }
    ssize_t n = snapshot->source->read(snapshot->source, out, cap);
    if (n == ERR_AGAIN) {
        return 0;
    }
    if (n <= 0) {
        return n == 0 ? -1 : -2;
    }
    snapshot->sent_bytes += (uint64_t)n;
    return n;
}

static void put_envelope(struct buffer *out, const struct raft_message *m)
{
    buffer_reserve(out, 8);
    out->len = 8;
    raft_message_encode(out, m);
    put_be64(out->data, out->len - 8);
}

static void send_request(struct outgoing_snapshot *snapshot, const struct peer *peer)
{
    struct peer_transport *t = snapshot->transport;
    struct buffer headers = {0};
    buffer_append(&headers, t->headers.data, t->headers.len);
    buffer_printf(&headers, "Content-Type: application/octet-stream\r\n");
    struct http1_ask request = {.method = "POST",
                                .target = "/raft/snapshot",
                                .headers = buffer_bytes(&headers),
                                .streamed = true,
                                .length_known = snapshot->source->size_known,
                                .length = snapshot->envelope.len + snapshot->source->size_bytes,
                                .dial_ms = 1000 + t->config.election_ms,
                                .idle_ms = PEER_SNAPSHOT_IDLE_MS,
                                .answer_ms = PEER_SNAPSHOT_IDLE_MS};
    peer_address(peer->transport, peer_url(peer), &request);
    http1_client_start(&snapshot->client, &request);
    buffer_free(&headers);
}

void peer_send_snapshot(struct peer_transport *t, const struct raft_message *m, struct peer_source *source)
{
    struct outgoing_snapshot *snapshot = mem_zalloc(sizeof *snapshot);
    struct peer *peer = peer_find(t, m->to);
    *snapshot = (struct outgoing_snapshot){.transport = t, .to = m->to, .at = m->snapshot, .source = source};
    snapshot->refusal.fire = on_refusal;
    snapshot->client =
        (struct http1_client){.loop = t->config.loop, .owner = snapshot, .fill_body = fill_body, .on_done = on_done};
    list_push_back(&t->snapshots_out, &snapshot->node);
    t->snapshot_out_count++;
    source->transfer = snapshot;
    if (peer == NULL || peer->remote || t->snapshot_out_count > PEER_SNAPSHOTS_MAX) {
        loop_timer_set(t->config.loop, &snapshot->refusal, loop_now_ms(t->config.loop));
        return;
    }
    snapshot->started_ms = loop_now_ms(t->config.loop);
    peer_snapshot_begins(&peer->counts.snapshots_out);
    put_envelope(&snapshot->envelope, m);
    log_limited(LOG_INFO, m->to, "sending database snapshot", log_uint("snapshot-index", m->snapshot.index),
                log_hex("remote-peer-id", m->to), log_uint("bytes", source->size_known ? source->size_bytes : 0));
    send_request(snapshot, peer);
}

void peer_source_ready(struct peer_source *source)
{
    struct outgoing_snapshot *snapshot = source->transfer;
    if (snapshot != NULL) {
        http1_client_more(&snapshot->client);
    }
}

void peer_source_abort(struct peer_source *source)
{
    struct outgoing_snapshot *snapshot = source->transfer;
    if (snapshot != NULL) {
        loop_timer_set(snapshot->transport->config.loop, &snapshot->refusal,
                       loop_now_ms(snapshot->transport->config.loop));
    }
}

void snapshot_out_close(struct peer_transport *t, const struct peer *peer)
{
    list_each(node, &t->snapshots_out)
    {
        struct outgoing_snapshot *snapshot = container_of(node, struct outgoing_snapshot, node);
        if (peer == NULL || snapshot->to == peer->id) {
            finish_transfer(snapshot, false);
        }
    }
}
