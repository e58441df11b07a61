/* Counts the JSON gateway's calls per client in a table of fixed size. */
#include "grpc/gateway_clients.h"

#include "base/text/escape.h"
#include "grpc/server.h"
#include <stdio.h>

static struct gateway_client *find_or_add(struct gateway_clients *clients, const struct gateway_client *wanted)
{
    struct gateway_client *place = NULL;
    for (size_t i = 0; i < clients->count; i++) {
        struct gateway_client *client = &clients->known[i];
        if (strcmp(client->address, wanted->address) == 0 && strcmp(client->common_name, wanted->common_name) == 0) {
            return client;
        }
        if (client->open_calls == 0 && (place == NULL || client->used_ms < place->used_ms)) {
            place = client;
        }
    }
    if (clients->count < GATEWAY_CLIENTS) {
        place = &clients->known[clients->count++];
    }
    if (place == NULL) {
        snprintf(clients->others.address, sizeof clients->others.address, "others (JSON)");
        return &clients->others;
    }
    *place = *wanted;
    return place;
}

struct gateway_client *gateway_client_begin(struct gateway_clients *clients, const char *peer, struct bytes common_name,
                                            uint64_t now_ms)
{
    struct gateway_client wanted = {.used_ms = now_ms};
    const char *port = strrchr(peer, ':');
    size_t host_len = port == NULL ? strlen(peer) : (size_t)(port - peer);
    snprintf(wanted.address, sizeof wanted.address, "%.*s (JSON)", (int)host_len, peer);
    if (common_name.len > 0) {
        escape_text_into(wanted.common_name, sizeof wanted.common_name, common_name);
    }
    struct gateway_client *client = find_or_add(clients, &wanted);
    client->open_calls++;
    return client;
}

static void advance(struct gateway_client *client, uint64_t now_ms)
{
    uint64_t windows = now_ms / GATEWAY_CLIENT_WINDOW_MS - client->used_ms / GATEWAY_CLIENT_WINDOW_MS;
    if (windows > 0) {
        client->previous = windows == 1 ? client->current : (struct gateway_traffic){0};
        client->current = (struct gateway_traffic){0};
    }
    client->used_ms = now_ms;
}

void gateway_client_sent(struct gateway_client *client, uint64_t bytes, uint64_t now_ms)
{
    advance(client, now_ms);
    client->total.bytes += bytes;
    client->current.bytes += bytes;
}

void gateway_client_end(struct gateway_client *client, uint64_t now_ms)
{
    advance(client, now_ms);
    client->open_calls--;
    client->total.calls++;
    client->current.calls++;
}

void gateway_clients_each(const struct gateway_clients *clients, uint64_t now_ms,
                          void (*visit)(void *arg, const struct server_client *client), void *arg)
{
    double seconds = (double)(GATEWAY_CLIENT_WINDOW_MS + now_ms % GATEWAY_CLIENT_WINDOW_MS) / 1000;
    for (size_t i = 0; i <= clients->count; i++) {
        struct gateway_client client = i < clients->count ? clients->known[i] : clients->others;
        advance(&client, now_ms);
        uint64_t calls = client.previous.calls + client.current.calls;
        uint64_t bytes = client.previous.bytes + client.current.bytes;
        if (calls > 0 || client.open_calls > 0) {
            visit(arg, &(struct server_client){.peer = client.address,
                                               .common_name = bytes_str(client.common_name),
                                               .calls = client.total.calls,
                                               .bytes = client.total.bytes,
                                               .calls_per_s = (double)calls / seconds,
                                               .bytes_per_s = (double)bytes / seconds,
                                               .streams = client.open_calls});
        }
    }
}
