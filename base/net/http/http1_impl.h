/* The state of an HTTP/1 server connection, private to http1.c (input and phases) and http1_response.c. */
#ifndef BASE_NET_HTTP_HTTP1_IMPL_H
#define BASE_NET_HTTP_HTTP1_IMPL_H

#include "base/net/http/http1_parse.h"
#include "base/net/http/request_memory.h"

#define HTTP1_QUEUE_BYTES ((size_t)64 * 1024)

/* HTTP1_TAKEN: the body is streamed to on_body, and the response may come at any time. HTTP1_HANDLER follows it. */
enum http1_phase { HTTP1_HEAD, HTTP1_BODY, HTTP1_TAKEN, HTTP1_HANDLER, HTTP1_LAST };

struct http1 {
    struct http1_request request; /* must be the first field */
    struct connection *connection;
    const struct http1_options *options;
    enum http1_phase phase;
    struct buffer in, out, body, answer_head;
    struct http1_head head;
    struct http1_chunks chunks;
    size_t max_body;
    uint64_t body_given;          /* bytes passed to on_body so far */
    struct memory_claim claim;    /* for a body above SMALL_REQUEST_BYTES */
    struct memory_claim buffered; /* for all other input */
    struct loop_timer timer;
    bool keep_alive, streaming, no_body, was_full, peer_ended, in_handler, served, asked, paused, upgraded;
    bool ends_with_input; /* see http1_abort_at_end_of_input */
};

static inline struct http1 *http1_of(struct http1_request *request)
{
    return container_of(request, struct http1, request);
}

void http1_set_timer(struct http1 *h, uint64_t ms, uint64_t otherwise); /* uses `otherwise` if ms is 0 */
void http1_advance(struct http1 *h);                                    /* processes the buffered input */
const char *http1_reason_phrase(int status);
/* Writes at most cap bytes of pending output to `out`, and returns the count. */
size_t http1_produce(struct http1 *h, uint8_t *out, size_t cap);

#endif
