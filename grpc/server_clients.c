/* Lists the connected clients and their request rates. */
#include "grpc/server_impl.h"

/* Includes the open streams, because a watch can stay open for days. */
static struct http2_traffic traffic_so_far(const struct http2 *h)
{
    struct http2_traffic traffic = h->traffic;
    list_each(node, &h->streams)
    {
        traffic.bytes += container_of(node, struct stream, node)->sent_bytes;
    }
    return traffic;
}

void server_sample_clients(struct server *server)
{
    server->look_before_ms = server->last_look_ms;
    server->last_look_ms = loop_now_ms(server->loop);
    list_each(node, &server->sessions)
    {
        struct http2 *h = container_of(node, struct http2, node);
        h->before = h->last;
        h->last = traffic_so_far(h);
    }
}

void server_each_client(const struct server *server, void (*visit)(void *arg, const struct server_client *client),
                        void *arg)
{
    uint64_t ms = loop_now_ms(server->loop) - server->look_before_ms;
    double seconds = ms < 1000 ? 1 : (double)ms / 1000;
    list_each(node, &server->sessions)
    {
        const struct http2 *h = container_of(node, struct http2, node);
        const struct http2_traffic now = traffic_so_far(h);
        visit(arg, &(struct server_client){.peer = h->connection->peer,
                                           .common_name = h->connection->common_name,
                                           .calls = now.calls,
                                           .bytes = now.bytes,
                                           .calls_per_s = (double)(now.calls - h->before.calls) / seconds,
                                           .bytes_per_s = (double)(now.bytes - h->before.bytes) / seconds,
                                           .streams = h->stream_count});
    }
}
