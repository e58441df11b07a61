/* Ranks this member's clients and watch streams by activity. */
#include "grpc/service/observe/activity.h"

#include "base/containers/keymap.h"
#include "base/text/escape.h"
#include "core/health/vitals.h"
#include "kv/watch/watch.h"

#define KEY_BYTES 1024

/* The entries with the highest scores, in descending order. */
struct best {
    struct arena *arena;
    size_t most;
    struct {
        double score;
        ProtobufCMessage *message;
    } rows[ACTIVITY_ROWS];
    size_t count;
};

/* Inserts a slot for this score and returns its index, or SIZE_MAX if the score is too low. */
static size_t best_place(struct best *best, double score)
{
    size_t at = best->count;
    while (at > 0 && best->rows[at - 1].score < score) {
        at--;
    }
    if (at == best->most) {
        return SIZE_MAX;
    }
    best->count += best->count < best->most;
    memmove(&best->rows[at + 1], &best->rows[at], (best->count - 1 - at) * sizeof best->rows[0]);
    best->rows[at].score = score;
    return at;
}

static void *best_list(const struct best *best, struct arena *arena)
{
    ProtobufCMessage **list = arena_alloc(arena, (best->count + 1) * sizeof *list);
    for (size_t i = 0; i < best->count; i++) {
        list[i] = best->rows[i].message;
    }
    return list;
}

/* Returns NULL if the client is not among the busiest. */
static Kedgepb__Client *rank_client(struct best *best, const struct server_client *client)
{
    size_t at = best_place(best, client->calls_per_s);
    if (at == SIZE_MAX) {
        return NULL;
    }
    Kedgepb__Client *message = vitals_new(best->arena, Client, client);
    message->address = arena_printf(best->arena, "%s", client->peer);
    char name[ESCAPE_NAME];
    message->common_name = arena_printf(best->arena, "%s", escape_text_into(name, sizeof name, client->common_name));
    message->calls_per_s = client->calls_per_s;
    message->bytes_per_s = client->bytes_per_s;
    message->calls = client->calls;
    message->bytes = client->bytes;
    message->streams = client->streams;
    best->rows[at].message = &message->base;
    return message;
}

static void take_client(void *best, const struct server_client *client)
{
    rank_client(best, client);
}

/* A longer key is cut, and ends with "...". */
static ProtobufCBinaryData bounded_key(struct arena *arena, struct bytes key)
{
    struct bytes copy = arena_copy(arena, bytes_of(key.data, key.len < KEY_BYTES ? key.len : KEY_BYTES));
    uint8_t *data = (uint8_t *)(uintptr_t)copy.data;
    if (copy.len < key.len) {
        memset(data + copy.len - 3, '.', 3);
    }
    return (ProtobufCBinaryData){.data = data, .len = copy.len};
}

static void take_watch(void *arg, const char *peer, const struct watch_stream_info *facts)
{
    struct best *best = arg;
    size_t at = best_place(best, (double)facts->waiting_bytes * 1e6 + (double)facts->watchers);
    if (at != SIZE_MAX) {
        Kedgepb__WatchStream *message = vitals_new(best->arena, WatchStream, watch_stream);
        message->address = arena_printf(best->arena, "%s", peer);
        message->watchers = facts->watchers;
        message->behind = facts->behind;
        message->waiting_bytes = facts->waiting_bytes;
        message->key = bounded_key(best->arena, facts->key);
        message->range_end = bounded_key(best->arena, facts->end);
        best->rows[at].message = &message->base;
    }
}

void activity_report(const struct services *services, struct arena *arena, size_t most, Kedgepb__ActivityResponse *out)
{
    most = most < ACTIVITY_ROWS ? most : ACTIVITY_ROWS;
    struct best clients = {.arena = arena, .most = most}, watches = {.arena = arena, .most = most};
    server_each_client(services->server, take_client, &clients);
    out->now_ms = loop_now_ms(services->loop);
    gateway_clients_each(&services->counts.json_clients, out->now_ms, take_client, &clients);
    service_watch_each(services, take_watch, &watches);
    out->clients = best_list(&clients, arena);
    out->n_clients = clients.count;
    out->watches = best_list(&watches, arena);
    out->n_watches = watches.count;
}

/* --- clients by host and certificate ------------------------------------------------------------------------------ */

struct host {
    struct keymap_node node;
    struct host *next;
    struct server_client sum; /* its peer has no port */
    uint64_t connections;
};

struct hosts {
    struct arena arena;
    struct keymap by_key; /* the address, a NUL and the common name */
    struct buffer key;
    struct host *first;
};

static struct host *host_of(struct hosts *hosts, const struct server_client *connection)
{
    const char *port = strrchr(connection->peer, ':');
    const size_t address_len = port == NULL ? strlen(connection->peer) : (size_t)(port - connection->peer);
    hosts->key.len = 0;
    buffer_append(&hosts->key, connection->peer, address_len);
    buffer_append(&hosts->key, "", 1);
    buffer_append(&hosts->key, connection->common_name.data, connection->common_name.len);
    struct keymap_node *node = keymap_find(&hosts->by_key, buffer_bytes(&hosts->key));
    if (node != NULL) {
        return container_of(node, struct host, node);
    }
    const struct bytes key = arena_copy(&hosts->arena, buffer_bytes(&hosts->key));
    struct host *host = arena_alloc(&hosts->arena, sizeof *host);
    *host = (struct host){.next = hosts->first,
                          .sum = {.peer = (const char *)key.data, .common_name = bytes_skip(key, address_len + 1)}};
    keymap_insert(&hosts->by_key, &host->node, key);
    hosts->first = host;
    return host;
}

static void add_to_host(void *hosts, const struct server_client *connection)
{
    struct host *host = host_of(hosts, connection);
    host->connections++;
    host->sum.calls += connection->calls;
    host->sum.bytes += connection->bytes;
    host->sum.calls_per_s += connection->calls_per_s;
    host->sum.bytes_per_s += connection->bytes_per_s;
    host->sum.streams += connection->streams;
}

Kedgepb__Client **activity_client_hosts(const struct services *services, struct arena *arena, size_t most,
                                        size_t *count)
{
    const uint64_t now_ms = loop_now_ms(services->loop);
    struct best best = {.arena = arena, .most = most < ACTIVITY_ROWS ? most : ACTIVITY_ROWS};
    struct hosts hosts = {0};
    keymap_init(&hosts.by_key, now_ms);
    server_each_client(services->server, add_to_host, &hosts);
    for (const struct host *host = hosts.first; host != NULL; host = host->next) {
        Kedgepb__Client *message = rank_client(&best, &host->sum);
        if (message != NULL) {
            message->connections = host->connections;
        }
    }
    gateway_clients_each(&services->counts.json_clients, now_ms, take_client, &best); /* already grouped */
    keymap_free(&hosts.by_key);
    buffer_free(&hosts.key);
    arena_free(&hosts.arena);
    *count = best.count;
    return best_list(&best, arena);
}
