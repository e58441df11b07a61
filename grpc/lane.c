/* Admission control per priority class (lane). A call counts against its class's limit from the time it is passed to
 * its service until its response is sent (architecture.md, law 5). Long-lived streams (Watch, LeaseKeepAlive) do not
 * count; they have their own per-message backpressure. */
#include "grpc/server_impl.h"

static bool fits(const struct lane *lane, size_t bytes)
{
    if (lane->operations == 0) {
        return true; /* an idle class admits a request of any size */
    }
    return (lane->limit.operations == 0 || lane->operations < lane->limit.operations) &&
           (lane->limit.bytes == 0 || lane->bytes + bytes <= lane->limit.bytes);
}

static void take(struct lane *lane, struct stream *s)
{
    lane->operations++;
    lane->bytes += s->lane_bytes;
    s->lane_taken = true;
}

bool lane_take(struct stream *s)
{
    struct lane *lane = &s->http2->server->lanes[s->call.lane];
    if (list_empty(&lane->waiting) && fits(lane, s->lane_bytes)) {
        take(lane, s);
        return true;
    }
    list_push_back(&lane->waiting, &s->lane_node);
    lane->waiting_count++;
    return false;
}

void lane_give(struct stream *s)
{
    struct server *server = s->http2->server;
    struct lane *lane = &server->lanes[s->call.lane];
    if (!list_empty(&s->lane_node)) {
        list_remove(&s->lane_node);
        lane->waiting_count--;
    }
    if (s->lane_taken) {
        s->lane_taken = false;
        lane->operations--;
        lane->bytes -= s->lane_bytes;
        if (!list_empty(&lane->waiting)) {
            loop_again(server->loop);
        }
    }
}

void lane_run(struct server *server, void (*start)(struct stream *stream))
{
    for (size_t i = 0; i < CALL_LANES; i++) {
        struct lane *lane = &server->lanes[i];
        while (!list_empty(&lane->waiting)) {
            struct stream *s = list_first(&lane->waiting, struct stream, lane_node);
            if (!fits(lane, s->lane_bytes)) {
                break;
            }
            list_remove(&s->lane_node);
            lane->waiting_count--;
            take(lane, s);
            start(s);
        }
    }
}
