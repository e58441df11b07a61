/* Feeds the JSON requests of a client-streaming method to its service. */
#include "grpc/gateway/gateway_requests.h"

#include "base/pb/pb.h"
#include "base/text/json_scan.h"
#include "grpc/call_counts.h"
#include "grpc/gateway/json.h"

#define AHEAD_BYTES ((size_t)64 * 1024) /* what may have been said before the service takes it */

static void ask(struct gateway_requests *requests)
{
    if (!requests->held && !requests->over) {
        loop_timer_set(requests->loop, &requests->next, 0);
        loop_again(requests->loop);
    }
}

/* In the call's message_arena; NULL = there is none any more. */
static const ProtobufCMessage *read_one(struct gateway_requests *requests)
{
    const ProtobufCMessageDescriptor *type = requests->call->route->request;
    struct arena *arena = &requests->call->message_arena;
    struct buffer encoded = {0};
    const ProtobufCMessage *message = NULL;
    const char *reason;
    size_t length;
    arena_free(arena);
    if (json_scan(requests->rest, arena, &length, &reason) == 0 && length > 0 &&
        json_parse_message(type, requests->rest, &encoded, arena, &reason) == 0) {
        call_count_received(requests->call, encoded.len);
        message = pb_unpack(type, buffer_bytes(&encoded), arena, NULL);
        requests->rest = bytes_skip(requests->rest, length);
    }
    buffer_free(&encoded);
    return message;
}

/* What a websocket has said becomes the rest of the body. False: nothing that could be a request. */
static bool look_at_socket(struct gateway_requests *requests)
{
    struct bytes said = buffer_bytes(&requests->said);
    while (said.len > 0 && said.data[0] == '\n') {
        said = bytes_skip(said, 1);
    }
    requests->rest = said;
    return said.len > 0;
}

/* Whoever ends the call frees what stands here, so that comes last. */
static void read_on(struct gateway_requests *requests)
{
    requests->paused = false;
    ask(requests);
    http1_body_resume(requests->socket);
}

/* The service may end the call in each of the two, so they come last. */
static void give_one(struct loop_timer *timer)
{
    struct gateway_requests *requests = container_of(timer, struct gateway_requests, next);
    struct call *call = requests->call;
    if (requests->paused && requests->said.len < AHEAD_BYTES / 2) {
        read_on(requests);
        return;
    }
    if (requests->socket != NULL && !look_at_socket(requests)) {
        return;
    }
    const ProtobufCMessage *message = read_one(requests);
    if (requests->socket != NULL) {
        buffer_consume(&requests->said, requests->said.len - requests->rest.len);
    }
    if (message != NULL) {
        ask(requests);
        call->handler->on_message(call, message);
        return;
    }
    requests->over = true;
    if (call->handler->on_half_close != NULL) {
        call->handler->on_half_close(call);
    }
}

void gateway_requests_begin(struct gateway_requests *requests, struct call *call, struct loop *loop, struct bytes body)
{
    *requests = (struct gateway_requests){.call = call, .loop = loop, .next.fire = give_one, .rest = body};
    ask(requests);
}

void gateway_requests_listen(struct gateway_requests *requests, struct call *call, struct http1_request *socket)
{
    *requests = (struct gateway_requests){.call = call, .loop = socket->loop, .next.fire = give_one, .socket = socket};
}

bool gateway_requests_feed(struct gateway_requests *requests, struct bytes data)
{
    enum websocket_frame frame;
    struct bytes content;
    websocket_feed(&requests->frames, data);
    while (websocket_read(&requests->frames, &frame, &content)) {
        if (frame == WEBSOCKET_CLOSE) {
            return false;
        }
        if (frame == WEBSOCKET_PING) {
            if (http1_writable(requests->socket)) { /* who reads nothing misses none */
                gateway_socket_write(requests->socket, WEBSOCKET_PONG, content);
            }
        } else {
            buffer_append(&requests->said, content.data, content.len);
            buffer_append(&requests->said, "\n", 1);
        }
    }
    if (requests->said.len > AHEAD_BYTES && !requests->paused) {
        requests->paused = true;
        http1_body_pause(requests->socket);
    }
    ask(requests);
    return true;
}

void gateway_requests_hold(struct gateway_requests *requests, bool held)
{
    requests->held = held;
    if (held) {
        loop_timer_stop(requests->loop, &requests->next);
    } else {
        ask(requests);
    }
}

void gateway_requests_stop(struct gateway_requests *requests)
{
    requests->over = true;
    if (requests->loop != NULL) {
        loop_timer_stop(requests->loop, &requests->next);
    }
    websocket_free(&requests->frames);
    buffer_free(&requests->said);
}
