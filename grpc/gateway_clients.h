/* Counts the JSON gateway's calls per client, for kedgectl top and the status page. A client is a host and the name in
 * its certificate. It is not a connection, because scripts open a new one for each request.
 *
 * Thread: event loop only. */
#ifndef GRPC_GATEWAY_GATEWAY_CLIENTS_H
#define GRPC_GATEWAY_GATEWAY_CLIENTS_H

#include "base/bytes.h"

struct server_client;

#define GATEWAY_CLIENTS 128
#define GATEWAY_CLIENT_WINDOW_MS 10000 /* rates cover the current window and the previous one */

struct gateway_client {
    char address[72]; /* "10.0.0.7 (JSON)" */
    char common_name[72];
    size_t open_calls;
    uint64_t used_ms;
    struct gateway_traffic {
        uint64_t calls, bytes;
    } total, current, previous; /* `current` is for the window that contains used_ms */
};

/* A zero-initialized table is empty. */
struct gateway_clients {
    struct gateway_client known[GATEWAY_CLIENTS];
    size_t count;
    struct gateway_client others; /* shared by new clients while all known ones have open calls */
};

/* Counts an open call. The result is valid until it is passed to gateway_client_end. If the table is full, the client
 * that has been idle longest is forgotten. */
struct gateway_client *gateway_client_begin(struct gateway_clients *clients, const char *peer, struct bytes common_name,
                                            uint64_t now_ms);
void gateway_client_sent(struct gateway_client *client, uint64_t bytes, uint64_t now_ms);
void gateway_client_end(struct gateway_client *client, uint64_t now_ms);

/* Visits the clients that have an open call or a recent one. */
void gateway_clients_each(const struct gateway_clients *clients, uint64_t now_ms,
                          void (*visit)(void *arg, const struct server_client *client), void *arg);

#endif
