/* Lists the connected clients and their request rates. */
#include "grpc/server_impl.h"

void server_sample_clients(struct server *server)
{
    server->look_before_ms = server->last_look_ms;
    server->last_look_ms = loop_now_ms(server->loop);
    list_each(node, &server->sessions)
    {
        struct http2 *h = container_of(node, struct http2, node);
        h->before = h->last;
        h->last = h->traffic;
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
        visit(arg, &(struct server_client){.peer = h->connection->peer,
                                           .common_name = h->connection->common_name,
                                           .calls = h->traffic.calls,
                                           .bytes = h->traffic.bytes,
                                           .calls_per_s = (double)(h->traffic.calls - h->before.calls) / seconds,
                                           .bytes_per_s = (double)(h->traffic.bytes - h->before.bytes) / seconds,
                                           .streams = h->stream_count});
    }
}
