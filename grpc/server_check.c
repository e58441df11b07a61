/* Checks the invariants that hold between loop iterations: the admission counters match the calls, and each
 * connection's totals match its streams. */
#include "base/check.h"
#include "grpc/server_impl.h"

struct taken {
    size_t operations[CALL_LANES], bytes[CALL_LANES], waiting[CALL_LANES];
};

static void check_session(const struct http2 *h, struct taken *taken)
{
    size_t streams = 0, partial = 0, waiting = 0;
    list_each(node, &h->streams)
    {
        const struct stream *s = container_of(node, struct stream, node);
        CHECK(s->http2 == h && s->phase != STREAM_TAKEN);
        CHECK((s->phase == STREAM_WAITING) == !list_empty(&s->lane_node),
              "a call waits in no lane, or in one too many");
        taken->waiting[s->call.lane] += s->phase == STREAM_WAITING;
        taken->operations[s->call.lane] += s->lane_taken;
        taken->bytes[s->call.lane] += s->lane_taken ? s->lane_bytes : 0;
        partial += s->partial;
        waiting += s->waiting;
        streams++;
    }
    CHECK(streams == h->stream_count && h->answering <= streams);
    CHECK(partial == h->partial && waiting == h->waiting, "streams keep %zu and %zu bytes, %zu and %zu were counted",
          partial, waiting, h->partial, h->waiting);
}

void server_check(const struct server *server)
{
    struct taken taken = {0};
    size_t sessions = 0, lent_bytes = 0;
    list_each(node, &server->sessions)
    {
        check_session(container_of(node, struct http2, node), &taken);
        lent_bytes += container_of(node, struct http2, node)->window.lent_bytes;
        sessions++;
    }
    CHECK(sessions == server->session_count && lent_bytes == server->lent_bytes);
    for (size_t i = 0; i < CALL_LANES; i++) {
        const struct lane *lane = &server->lanes[i];
        CHECK(lane->operations == taken.operations[i] && lane->bytes == taken.bytes[i] &&
                  lane->waiting_count == taken.waiting[i],
              "lane %zu: %zu calls run and %zu wait, %zu and %zu were counted", i, taken.operations[i],
              taken.waiting[i], lane->operations, lane->waiting_count);
    }
}
