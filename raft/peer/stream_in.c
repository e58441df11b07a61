/* The reading side of a peer stream: dials the peer, reads until the stream breaks, and redials at most every 100
 * ms. While the peer is down, only the message stream dials. */
#include "base/error.h"
#include "raft/peer/peer_impl.h"
#include <inttypes.h>
#include <stdio.h>

#define SECOND_DIAL_MS 10

static const char *kind_name(enum stream_kind kind)
{
    return kind == STREAM_MSGAPP ? "stream MsgApp v2" : "stream Message";
}

static void dial(struct stream_in *in);

static void redial_later(struct stream_in *in)
{
    struct loop *loop = in->client.loop;
    uint64_t at = in->tried_ms + in->redial_ms;
    loop_timer_set(loop, &in->redial, at > loop_now_ms(loop) ? at : loop_now_ms(loop));
}

static void on_redial(struct loop_timer *timer)
{
    struct stream_in *in = container_of(timer, struct stream_in, redial);
    const struct peer_config *config = &in->peer->transport->config;
    /* A removed member stays in the transport for a moment to get its last messages. It needs no new stream. */
    if (config->events->was_removed(config->owner, in->peer->id) ||
        (in->kind == STREAM_MSGAPP && peer_down(in->peer))) {
        loop_timer_set(in->client.loop, timer, loop_now_ms(in->client.loop) + PEER_REDIAL_MS);
    } else {
        dial(in);
    }
}

/* --- the response ------------------------------------------------------------------------------------------------- */

static void established(struct stream_in *in)
{
    stream_reader_free(&in->reader);
    in->reader = (struct stream_reader){
        .kind = in->kind, .local = in->peer->transport->config.member_id, .remote = in->peer->id};
    in->established = true;
    in->peer->failure = (struct peer_failure){0};
    peer_active(in->peer);
    log_limited(LOG_INFO, in->peer->id + in->kind, "established TCP streaming connection with remote peer",
                log_str("stream-reader-type", kind_name(in->kind)),
                log_hex("local-member-id", in->peer->transport->config.member_id),
                log_hex("remote-peer-id", in->peer->id));
}

static void refused(struct stream_in *in)
{
    in->answer[in->answer_len] = '\0';
    in->answer[strcspn(in->answer, "\r\n")] = '\0';
    if (in->kind == STREAM_MESSAGE) {
        peer_failure_of_refusal(&in->peer->failure, in->client.status, in->answer);
    }
    peer_refusal(in->peer, in->client.status, in->answer);
    peer_inactive(in->peer, "dial", in->answer);
    peer_next_url(in->peer);
}

static void on_head(struct http1_client *client)
{
    struct stream_in *in = client->owner;
    in->answer_len = 0;
    in->unanswered = false;
    stream_in_heard_from(in);
    in->refused = client->status != 200;
    in->removed = fence_removed(in->peer->transport, client);
    in->peer->conflicts = fence_refused(in->peer->transport, client);
    if (!in->refused && !peer_has_streams(http1_client_header(client, "x-server-version"))) {
        in->refused = true;
        in->answer_len = (size_t)snprintf(in->answer, sizeof in->answer, "unsupported stream type");
        http1_client_close(client); /* the response is a stream, so it would never end */
        refused(in);
        redial_later(in);
    } else if (!in->refused) {
        established(in);
    }
}

static void keep_answer(struct stream_in *in, struct bytes data)
{
    size_t available = sizeof in->answer - 1 - in->answer_len;
    size_t n = data.len < available ? data.len : available;
    memcpy(in->answer + in->answer_len, data.data, n);
    in->answer_len += n;
}

static void lost(struct stream_in *in, const char *why, bool failed)
{
    log_limited(LOG_WARN, in->peer->id + in->kind, "lost TCP streaming connection with remote peer",
                log_str("stream-reader-type", kind_name(in->kind)),
                log_hex("local-member-id", in->peer->transport->config.member_id),
                log_hex("remote-peer-id", in->peer->id), log_str("error", why));
    if (failed) {
        peer_inactive(in->peer, "read", why);
    }
    in->established = false;
}

static void on_data(struct http1_client *client, struct bytes data)
{
    struct stream_in *in = client->owner;
    struct raft_message message;
    int result = 0;
    if (in->refused) {
        keep_answer(in, data);
        return;
    }
    in->peer->counts.received_bytes += data.len;
    /* A single request can fail while the streams work. No new stream would then end the inactivity. */
    if (in->kind == STREAM_MESSAGE && in->peer->out[STREAM_MESSAGE].request != NULL) {
        peer_active(in->peer);
    }
    while (!in->closed && (result = stream_read(&in->reader, &data, &message)) == 1) {
        result = peer_deliver(in->peer->transport, &message);
        if (result == ERR_MALFORMED) {
            break;
        }
    }
    if (!in->closed && result == ERR_MALFORMED) { /* nothing that follows can be trusted */
        in->peer->counts.received_failures++;
        http1_client_close(client);
        lost(in, "malformed message", true);
        redial_later(in);
    }
}

/* A firewall in front of a live member refuses too, but then the streams that the member dials stay open. */
static bool is_gone(const struct peer *peer)
{
    return peer->failure.cause == PEER_CAUSE_NOT_LISTENING && peer->out[STREAM_MESSAGE].request == NULL;
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct stream_in *in = client->owner;
    const struct peer_config *config = &in->peer->transport->config;
    bool first_failure = !in->established && !in->refused && !in->unanswered;
    if (in->established) {
        bool ended = failure == NULL || client->failure_kind == NET_FAILURE_EOF ||
                     client->failure_kind == NET_FAILURE_UNEXPECTED_EOF;
        lost(in, failure == NULL ? "EOF" : failure, !ended);
    } else if (in->refused) { /* the response body may be incomplete */
        refused(in);
    } else {
        const char *why = failure != NULL ? failure : "EOF";
        in->unanswered = true;
        if (in->kind == STREAM_MESSAGE) {
            peer_failure_of_dial(&in->peer->failure, client->failure_kind, client->tls != NULL, why);
        }
        peer_inactive(in->peer, "dial", why);
        peer_next_url(in->peer);
        if (in->kind == STREAM_MESSAGE && is_gone(in->peer) && config->events->gone != NULL) {
            config->events->gone(config->owner, in->peer->id);
        }
    }
    redial_later(in);
    if (first_failure && in->heard_from && in->kind == STREAM_MESSAGE && !is_gone(in->peer)) {
        /* A dying process closes its sockets one by one, so its listener may still have accepted this dial. */
        loop_timer_set(in->client.loop, &in->redial, loop_now_ms(in->client.loop) + SECOND_DIAL_MS);
    }
    if (!in->heard_from && in->redial_ms < PEER_REDIAL_NEW_MS) { /* a new member may not be running yet */
        in->redial_ms *= 2;
    }
    if (in->refused && in->removed) {
        config->events->removed(config->owner);
    }
}

/* --- dialing ------------------------------------------------------------------------------------------------------ */

static void dial(struct stream_in *in)
{
    struct peer *peer = in->peer;
    struct peer_transport *t = peer->transport;
    char target[64];
    struct buffer headers = {0};
    buffer_append(&headers, t->headers.data, t->headers.len);
    buffer_printf(&headers, "X-Raft-To: %s\r\n", peer->hex);
    fence_describe(peer, &headers);
    snprintf(target, sizeof target, "/raft/stream/%s/%" PRIx64, in->kind == STREAM_MSGAPP ? "msgapp" : "message",
             t->config.member_id);
    in->tried_ms = loop_now_ms(t->config.loop);
    in->established = in->refused = false;
    struct http1_ask request = {.method = "GET",
                                .target = target,
                                .headers = buffer_bytes(&headers),
                                .dial_ms = 1000 + t->config.election_ms,
                                .idle_ms = PEER_DEADLINE_MS};
    peer_address(peer->transport, peer_url(peer), &request);
    http1_client_start(&in->client, &request);
    buffer_free(&headers);
}

void stream_in_start(struct stream_in *in, struct peer *peer, enum stream_kind kind)
{
    *in = (struct stream_in){.peer = peer,
                             .kind = kind,
                             .redial_ms = PEER_REDIAL_MS,
                             .client = {.loop = peer->transport->config.loop,
                                        .owner = in,
                                        .on_head = on_head,
                                        .on_data = on_data,
                                        .on_done = on_done},
                             .redial.fire = on_redial};
    dial(in);
}

void stream_in_heard_from(struct stream_in *in)
{
    in->heard_from = true;
    in->redial_ms = PEER_REDIAL_MS;
    if (in->unanswered && !http1_client_busy(&in->client)) {
        redial_later(in);
    }
}

void stream_in_restart(struct stream_in *in, const char *why)
{
    http1_client_close(&in->client);
    if (in->established) {
        lost(in, why, true);
    }
    redial_later(in);
}

void stream_in_close(struct stream_in *in)
{
    in->closed = true;
    loop_timer_stop(in->client.loop, &in->redial);
    http1_client_close(&in->client);
}

void stream_in_free(struct stream_in *in)
{
    stream_reader_free(&in->reader);
}
