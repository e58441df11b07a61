/* Sends Raft messages with POST /raft: one message per request, up to four at a time, on persistent connections.
 * Used when no stream is available: before the streams are established, and for remotes.
 *
 * Every POST to a member that is down costs a new connection, and a busy leader has thousands of messages per second.
 * So such a member gets one POST per second, and its other messages are reported as lost without an attempt. */
#include "raft/peer/peer_impl.h"

static void start_next(struct pipeline_slot *slot);

static bool paused(const struct peer *peer)
{
    return peer_down(peer) && loop_now_ms(peer->transport->config.loop) < peer->pipeline.repost_ms;
}

static void failed(struct pipeline_slot *slot, const char *why)
{
    peer_inactive(slot->peer, "post", why);
    peer_unreachable(slot->peer);
    peer_next_url(slot->peer);
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct pipeline_slot *slot = client->owner;
    struct peer *peer = slot->peer;
    struct peer_transport *t = peer->transport;
    bool removed = failure == NULL && client->status == 403;
    peer->pipeline.repost_ms = failure == NULL ? 0 : loop_now_ms(t->config.loop) + PEER_REPOST_MS;
    if (failure == NULL && client->status == 204) {
        peer_active(peer);
    } else {
        failed(slot, failure != NULL ? failure : "unexpected http status");
    }
    if (failure == NULL && client->status == 412) {
        peer_refusal(peer, 412, "");
    }
    if (paused(peer)) {
        peer->counts.sent_failures += peer_queue_clear(&peer->pipeline.queue, &t->pool);
    }
    start_next(slot);
    if (removed) {
        t->config.events->removed(t->config.owner);
    }
}

static void start_next(struct pipeline_slot *slot)
{
    struct peer *peer = slot->peer;
    struct peer_transport *t = peer->transport;
    struct peer_item *item = peer_queue_pop(&peer->pipeline.queue);
    if (item == NULL) {
        buffer_free(&slot->body);
        return;
    }
    slot->body.len = 0;
    raft_message_encode(&slot->body, &item->message);
    peer->counts.sent_bytes += slot->body.len;
    /* Raft tolerates a duplicate of any other message. A second proposal would be applied a second time. */
    const bool at_most_once = item->message.type == RAFT_MSG_PROPOSE;
    peer_item_free(&t->pool, item);
    struct buffer headers = {0};
    buffer_append(&headers, t->headers.data, t->headers.len);
    buffer_printf(&headers, "Content-Type: application/protobuf\r\n");
    struct http1_ask request = {.method = "POST",
                                .target = "/raft",
                                .headers = buffer_bytes(&headers),
                                .body = buffer_bytes(&slot->body),
                                .at_most_once = at_most_once,
                                .dial_ms = 1000 + t->config.election_ms,
                                .idle_ms = PEER_DEADLINE_MS};
    peer_address(peer->transport, peer_url(peer), &request);
    http1_client_start(&slot->client, &request);
    buffer_free(&headers);
}

void pipeline_init(struct pipeline *pipeline, struct peer *peer)
{
    peer_queue_init(&pipeline->queue);
    for (size_t i = 0; i < PEER_PIPELINE_SLOTS; i++) {
        struct pipeline_slot *slot = &pipeline->slots[i];
        *slot = (struct pipeline_slot){.peer = peer};
        slot->client = (struct http1_client){.loop = peer->transport->config.loop, .owner = slot, .on_done = on_done};
    }
}

void pipeline_close(struct pipeline *pipeline)
{
    peer_queue_clear(&pipeline->queue, &pipeline->slots[0].peer->transport->pool);
    for (size_t i = 0; i < PEER_PIPELINE_SLOTS; i++) {
        http1_client_close(&pipeline->slots[i].client);
        buffer_free(&pipeline->slots[i].body);
    }
}

void pipeline_send(struct pipeline *pipeline, const struct raft_message *m)
{
    struct peer *peer = pipeline->slots[0].peer;
    struct peer_transport *t = peer->transport;
    if (paused(peer)) {
        peer_unreachable(peer);
        return;
    }
    if (!peer_queue_push(&pipeline->queue, &t->pool, m, PEER_PIPELINE_QUEUE)) {
        uint64_t dropped = peer_dropped(peer);
        if (dropped > 0) {
            log_warn("dropped Raft message since sending buffer is full (overloaded network)",
                     log_str("message-type", raft_message_type_name(m->type)),
                     log_hex("local-member-id", t->config.member_id), log_hex("from", m->from),
                     log_hex("remote-peer-id", peer->id), log_bool("remote-peer-active", peer->active_since_ms != 0),
                     log_uint("dropped-messages", dropped));
        }
        return;
    }
    /* Until the peer has responded, more connections would only fail together. */
    size_t slots = peer->active_since_ms != 0 ? PEER_PIPELINE_SLOTS : 1;
    for (size_t i = 0; i < slots; i++) {
        if (!http1_client_busy(&pipeline->slots[i].client)) {
            start_next(&pipeline->slots[i]);
            return;
        }
    }
}
