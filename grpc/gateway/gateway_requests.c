/* Feeds the JSON requests of a client-streaming method to its service. */
#include "grpc/gateway/gateway_requests.h"

#include "base/text/json_scan.h"
#include "grpc/call_counts.h"
#include "grpc/gateway/gateway_json.h"

/* A WebSocket message has no announced length, and may be copied once. */
#define MESSAGE_CLAIM_BYTES (2 * WEBSOCKET_MESSAGE_BYTES)

/* Delivers the next request from a timer, so that timers that are already due run first, however many requests wait. */
static void schedule(struct gateway_requests *requests)
{
    struct loop *loop = requests->request->loop;
    loop_timer_set(loop, &requests->next, loop_now_ms(loop));
    loop_again(loop);
}

static void ask(struct gateway_requests *requests)
{
    if (!requests->held && !requests->over) {
        schedule(requests);
    }
}

static struct bytes unread(const struct gateway_requests *requests)
{
    return bytes_skip(buffer_bytes(&requests->text), requests->text_at);
}

/* --- a WebSocket's memory ----------------------------------------------------------------------------------------- */

static void on_claim(struct memory_claim *claim, bool granted)
{
    struct gateway_requests *requests = container_of(claim, struct gateway_requests, claim);
    if (granted) {
        ask(requests);
    } else {
        requests->exhausted(requests->call, REQUEST_MEMORY_TEXT);
    }
}

static void on_buffered(struct memory_claim *claim, bool granted)
{
    struct gateway_requests *requests = container_of(claim, struct gateway_requests, buffered);
    (void)granted;
    requests->exhausted(requests->call, REQUEST_MEMORY_TEXT);
}

static void count_memory(struct gateway_requests *requests)
{
    struct request_memory *memory = server_request_memory(requests->gateway->server);
    if (requests->incomplete > SMALL_REQUEST_BYTES && requests->claim.share == NULL) {
        claim_to_receive(memory, &requests->claim, MESSAGE_CLAIM_BYTES);
    }
    size_t kept = requests->incomplete + requests->text.len, claimed = claim_held(&requests->claim);
    claim_buffered(memory, &requests->buffered, kept > claimed ? kept - claimed : 0);
}

static void pause_socket(struct gateway_requests *requests)
{
    if (!requests->paused) {
        requests->paused = true;
        http1_body_pause(requests->request);
    }
}

/* Called once all complete messages are delivered. Resuming the read may end the call, so that is the last step. */
static void read_socket(struct gateway_requests *requests)
{
    if (requests->text.len > 0) { /* the next message must queue for memory again */
        claim_release(&requests->claim);
    }
    buffer_free(&requests->text);
    requests->text_at = 0;
    count_memory(requests);
    if (requests->claim.waiting) {
        pause_socket(requests);
    } else if (requests->paused) {
        requests->paused = false;
        http1_body_resume(requests->request);
    }
}

/* --- decoding ----------------------------------------------------------------------------------------------------- */

static void decoded_elsewhere(struct long_request *decoded)
{
    struct gateway_requests *requests = decoded->owner;
    if (decoded->convert != NULL) {
        requests->text = decoded->input;
        requests->text_at = decoded->input_at;
        decoded->input = (struct buffer){0};
    }
    ask(requests);
}

static void revoked(struct long_request *decoded)
{
    struct gateway_requests *requests = decoded->owner;
    requests->exhausted(requests->call, REQUEST_MEMORY_TEXT);
}

/* Returns true if the first JSON value ends within SMALL_REQUEST_BYTES. */
static bool begins_small(struct bytes text, struct arena *arena)
{
    const char *reason;
    size_t length;
    return text.len <= SMALL_REQUEST_BYTES ||
           (json_scan(bytes_of(text.data, SMALL_REQUEST_BYTES), arena, &length, &reason) == 0 && length > 0 &&
            length < SMALL_REQUEST_BYTES);
}

/* Starts to decode the next request. Returns false if a worker thread will do it. */
static bool decode_next(struct gateway_requests *requests)
{
    struct long_request *decoded = requests->decoded = server_long_request(requests->gateway->server);
    decoded->type = requests->call->route->request;
    decoded->max_bytes = requests->gateway->max_receive_bytes;
    decoded->streamed = true;
    decoded->done = decoded_elsewhere;
    decoded->revoked = revoked;
    decoded->owner = requests;
    if (begins_small(unread(requests), &decoded->arena)) {
        requests->text_at += gateway_json_read(decoded, unread(requests));
    } else {
        if (http1_upgraded(requests->request)) {
            pause_socket(requests);
        }
        decoded->convert = gateway_json_convert;
        decoded->input = requests->text;
        decoded->input_at = requests->text_at;
        requests->text = (struct buffer){0};
        requests->text_at = 0;
    }
    return long_request_begin(decoded);
}

/* --- delivering --------------------------------------------------------------------------------------------------- */

/* Skips a limited amount of white space. Returns false if more may remain. */
static bool skip_space(struct gateway_requests *requests)
{
    struct bytes rest = unread(requests);
    size_t n = 0;
    while (n < rest.len && n < SMALL_REQUEST_BYTES && rest.data[n] != 0 && strchr(" \t\r\n", rest.data[n]) != NULL) {
        n++;
    }
    requests->text_at += n;
    return n < SMALL_REQUEST_BYTES;
}

/* Ends the request stream. on_half_close comes last, because the service may end the call in it. */
static void end_requests(struct gateway_requests *requests)
{
    struct call *call = requests->call;
    requests->over = true;
    buffer_free(&requests->text);
    requests->text_at = 0;
    claim_release(&requests->claim);
    claim_release(&requests->buffered);
    http1_body_freed(requests->request);
    if (requests->paused) { /* a closed socket must still be noticed */
        schedule(requests);
    }
    if (call->handler->on_half_close != NULL) {
        call->handler->on_half_close(call);
    }
}

/* The service may end the call and free `requests`. */
static void deliver(struct gateway_requests *requests)
{
    struct long_request *decoded = requests->decoded;
    struct call *call = requests->call;
    requests->decoded = NULL;
    if (decoded->code == GRPC_RESOURCE_EXHAUSTED) {
        requests->exhausted(call, decoded->reason);
    } else if (decoded->message == NULL) {
        end_requests(requests);
    } else {
        call_count_received(call, decoded->encoded.len);
        ask(requests);
        call->handler->on_message(call, decoded->message);
    }
    long_request_end(decoded);
}

static void give_one(struct loop_timer *timer)
{
    struct gateway_requests *requests = container_of(timer, struct gateway_requests, next);
    if (requests->over) {
        requests->paused = false;
        http1_body_resume(requests->request);
    } else if (requests->decoded != NULL) {
        if (requests->decoded->finished) {
            deliver(requests);
        }
    } else if (!skip_space(requests)) {
        ask(requests);
    } else if (unread(requests).len > 0) {
        if (decode_next(requests)) {
            deliver(requests);
        }
    } else if (http1_upgraded(requests->request)) {
        read_socket(requests);
    } else {
        end_requests(requests);
    }
}

void gateway_requests_begin(struct gateway_requests *requests)
{
    requests->next.fire = give_one;
    requests->claim.notify = on_claim;
    requests->buffered.notify = on_buffered;
    if (!http1_upgraded(requests->request)) {
        requests->text = http1_body_take(requests->request);
        ask(requests);
    }
}

/* Saves a copy by taking over the message's buffer if nothing else waits, as is usual for a large message. */
static void add_message(struct gateway_requests *requests)
{
    struct buffer message = websocket_take_message(&requests->frames);
    if (requests->text.len == 0) {
        buffer_free(&requests->text);
        requests->text = message;
    } else {
        buffer_append(&requests->text, message.data, message.len);
        buffer_free(&message);
    }
    buffer_append(&requests->text, "\n", 1);
}

bool gateway_requests_feed(struct gateway_requests *requests, struct bytes data)
{
    enum websocket_frame frame;
    struct bytes content;
    size_t before = requests->text.len;
    websocket_feed(&requests->frames, data);
    while (websocket_read(&requests->frames, &frame, &content)) {
        if (frame == WEBSOCKET_CLOSE) {
            return false;
        }
        if (frame == WEBSOCKET_PING) {
            if (http1_writable(requests->request)) { /* send no pongs to a client that does not read */
                gateway_socket_write(requests->request, WEBSOCKET_PONG, content);
            }
        } else if (!requests->over) {
            add_message(requests);
        }
    }
    size_t incomplete = websocket_incomplete(&requests->frames);
    if (requests->text.len > before) {
        claim_keep(&requests->claim, requests->text.len + incomplete);
    } else if (incomplete > requests->incomplete) { /* pings do not count as progress */
        claim_progress(&requests->claim, incomplete - requests->incomplete);
    }
    requests->incomplete = incomplete;
    if (requests->over) { /* further messages are discarded, so a large one closes the connection */
        return incomplete <= SMALL_REQUEST_BYTES;
    }
    count_memory(requests);
    if (requests->claim.waiting || requests->text.len > SMALL_REQUEST_BYTES) {
        pause_socket(requests);
    }
    ask(requests);
    return true;
}

void gateway_requests_hold(struct gateway_requests *requests, bool held)
{
    requests->held = held;
    if (held) {
        loop_timer_stop(requests->request->loop, &requests->next);
    } else {
        ask(requests);
    }
}

void gateway_requests_stop(struct gateway_requests *requests)
{
    requests->over = true;
    if (requests->request != NULL) {
        loop_timer_stop(requests->request->loop, &requests->next);
    }
    if (requests->decoded != NULL) {
        long_request_end(requests->decoded);
        requests->decoded = NULL;
    }
    claim_release(&requests->claim);
    claim_release(&requests->buffered);
    websocket_free(&requests->frames);
    buffer_free(&requests->text);
}
