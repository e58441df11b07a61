/* The TCP relay behind `kedge gateway`. */
#include "server/proxy/relay.h"
#include "base/log.h"
#include "base/random.h"
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MS INT64_C(1000000)
#define CONNECT_MS 10000
#define HELD_BYTES ((size_t)256 * 1024) /* reading from one side pauses while more is queued for the other */

/* One of the two connections of a relayed pair: to the client, or to the server. */
struct side {
    struct pair *pair;
    struct connection *connection; /* NULL: not connected yet, or closed */
    struct buffer out;             /* data from the other side, to be sent on this one */
    size_t sent;
};

struct pair {
    struct relay *relay;
    struct relay_server *server;
    struct side client, far;
    struct dial dial;
    size_t last_resort; /* the next server to try although it is down */
    struct loop_later freeing;
};

static void dial_next(struct pair *pair);

/* --- relaying data ------------------------------------------------------------------------------------------------ */

static struct side *other(struct side *side)
{
    return side == &side->pair->client ? &side->pair->far : &side->pair->client;
}

static void on_read(struct connection *connection, struct bytes in)
{
    struct side *to = other(connection->state);
    if (to->connection == NULL) {
        return; /* the other side has closed, and this one is closing */
    }
    if (to->sent > HELD_BYTES) {
        memmove(to->out.data, to->out.data + to->sent, to->out.len - to->sent);
        to->out.len -= to->sent;
        to->sent = 0;
    }
    buffer_append(&to->out, in.data, in.len);
    connection_flush(to->connection);
    if (to->out.len - to->sent > HELD_BYTES) {
        connection_read_pause(connection);
    }
}

static size_t produce(struct connection *connection, uint8_t *out, size_t cap)
{
    struct side *side = connection->state;
    size_t n = side->out.len - side->sent < cap ? side->out.len - side->sent : cap;
    if (n == 0) {
        return 0;
    }
    memcpy(out, side->out.data + side->sent, n);
    side->sent += n;
    if (side->sent == side->out.len) {
        buffer_free(&side->out); /* most connections are idle most of the time */
        side->sent = 0;
    }
    if (side->out.len - side->sent <= HELD_BYTES / 2 && other(side)->connection != NULL) {
        connection_read_resume(other(side)->connection);
    }
    return n;
}

static void free_pair(struct loop_later *later)
{
    struct pair *pair = container_of(later, struct pair, freeing);
    buffer_free(&pair->client.out);
    buffer_free(&pair->far.out);
    free(pair);
}

/* When one side closes, the other is closed after the queued data has been sent to it. */
static void on_close(struct connection *connection)
{
    struct side *side = connection->state, *rest = other(side);
    side->connection = NULL;
    if (rest->connection != NULL) {
        connection_close_when_drained(rest->connection);
        return;
    }
    dial_cancel(&side->pair->dial);
    loop_later(side->pair->relay->loop, &side->pair->freeing, free_pair);
}

static const struct connection_protocol protocol = {.on_read = on_read, .produce = produce, .on_close = on_close};

/* --- choosing a server and connecting ----------------------------------------------------------------------------- */

/* Picks a server of this priority at random, in proportion to its weight. Skips servers with weight 0. */
static struct relay_server *by_weight(struct relay *relay, uint16_t priority, uint64_t sum, uint64_t dice)
{
    struct relay_server *last = NULL;
    uint64_t left = dice % sum;
    for (size_t i = 0; i < relay->count; i++) {
        struct relay_server *server = &relay->servers[i];
        if (server->down || server->to.priority != priority || server->to.weight == 0) {
            continue;
        }
        last = server;
        if (left < server->to.weight) {
            break;
        }
        left -= server->to.weight;
    }
    return last;
}

struct relay_server *relay_pick(struct relay *relay, uint64_t dice)
{
    uint32_t best = UINT32_MAX;
    uint64_t sum = 0;
    for (size_t i = 0; i < relay->count; i++) {
        const struct relay_server *server = &relay->servers[i];
        if (server->down || server->to.priority > best) {
            continue;
        }
        sum = (server->to.priority < best ? 0 : sum) + server->to.weight;
        best = server->to.priority;
    }
    if (sum > 0) {
        return by_weight(relay, (uint16_t)best, sum, dice);
    }
    for (size_t i = 0; i < relay->count; i++) {
        struct relay_server *server = &relay->servers[relay->turn++ % relay->count];
        if (!server->down && server->to.priority == best) {
            return server;
        }
    }
    return NULL;
}

static void activate(struct relay_server *server)
{
    if (server->down) {
        server->down = false;
        log_info("activated", log_str("address", server->address));
    }
}

static void on_dialed(struct dial *dial, int fd, const char *failure)
{
    struct pair *pair = dial->owner;
    struct relay *relay = pair->relay;
    if (fd < 0) {
        if (!pair->server->down) {
            log_warn("deactivated endpoint", log_str("address", pair->server->address),
                     log_duration("interval", (int64_t)relay->retry_ms * MS), log_str("error", failure));
        }
        pair->server->down = true;
        dial_next(pair);
        return;
    }
    activate(pair->server);
    pair->far.connection = connection_new(relay->loop, fd, &protocol, &pair->far);
    connection_read_resume(pair->client.connection);
}

static void dial_next(struct pair *pair)
{
    struct relay *relay = pair->relay;
    pair->server = relay_pick(relay, random_entropy());
    /* After a rolling restart, every server may be marked as down although all of them are back. */
    if (pair->server == NULL && pair->last_resort < relay->count) {
        pair->server = &relay->servers[pair->last_resort++];
    }
    if (pair->server == NULL) {
        connection_close(pair->client.connection);
        return;
    }
    dial_start(&pair->dial, relay->loop, pair->server->to.host, pair->server->to.port, CONNECT_MS);
}

static void on_accept(struct listener *listener, struct connection *connection)
{
    struct pair *pair = mem_zalloc(sizeof *pair);
    pair->relay = listener->owner;
    pair->client = (struct side){.pair = pair, .connection = connection};
    pair->far.pair = pair;
    pair->dial.on_done = on_dialed;
    pair->dial.owner = pair;
    connection_switch(connection, &protocol, &pair->client, (struct bytes){0});
    connection_read_pause(connection);
    dial_next(pair);
}

/* --- servers that are down ---------------------------------------------------------------------------------------- */

static void on_tried(struct dial *dial, int fd, const char *failure)
{
    struct relay_server *server = dial->owner;
    if (fd < 0) {
        log_warn("failed to activate endpoint (stay inactive for another interval)",
                 log_str("address", server->address), log_duration("interval", (int64_t)server->relay->retry_ms * MS),
                 log_str("error", failure));
        return;
    }
    close(fd);
    activate(server);
}

static void try_again(struct loop_timer *timer)
{
    struct relay *relay = container_of(timer, struct relay, retry);
    for (size_t i = 0; i < relay->count; i++) {
        struct relay_server *server = &relay->servers[i];
        if (server->down) {
            dial_cancel(&server->trial);
            dial_start(&server->trial, relay->loop, server->to.host, server->to.port, CONNECT_MS);
        }
    }
    loop_timer_set(relay->loop, &relay->retry, loop_now_ms(relay->loop) + relay->retry_ms);
}

int relay_open(struct relay *relay, const char *host, int port, char *reason, size_t reason_size)
{
    relay->listener = (struct listener){.on_accept = on_accept, .owner = relay, .limit = relay->most};
    relay->retry.fire = try_again;
    for (size_t i = 0; i < relay->count; i++) {
        relay->servers[i].relay = relay;
        relay->servers[i].trial.on_done = on_tried;
        relay->servers[i].trial.owner = &relay->servers[i];
    }
    int error = listener_open(&relay->listener, relay->loop, host, port, reason, reason_size);
    if (error == 0) {
        loop_timer_set(relay->loop, &relay->retry, loop_now_ms(relay->loop) + relay->retry_ms);
    }
    return error;
}
