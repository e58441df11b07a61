/* Explains why an endpoint did not respond as a gRPC server. Most often the server expects TLS. Such a server sends
 * nothing in response to plaintext (a Go server closes the connection), so the client probes with a ClientHello: a
 * TLS record in response confirms it. */
#include "base/os/clock.h"
#include "grpc/client/client_impl.h"
#include <ctype.h>

#define ASK_MS 1000
#define ALERT 21
#define HANDSHAKE 22

/* --- probing for TLS ---------------------------------------------------------------------------------------------- */

/* Writes a record with a TLS 1.2 ClientHello without extensions. It does not matter whether the server accepts it: an
 * alert also proves that the server speaks TLS. */
static size_t put_hello(uint8_t *out)
{
    static const uint8_t before[] = {HANDSHAKE, 3, 1, 0, 47, 1, 0, 0, 43, 3, 3}; /* lengths, versions */
    static const uint8_t after[] = {0, 0, 4, 0xc0, 0x2f, 0xc0, 0x2b, 1, 0};      /* session, ciphers, compression */
    enum { RANDOM = 32 };
    memcpy(out, before, sizeof before);
    memset(out + sizeof before, 'k', RANDOM);
    memcpy(out + sizeof before + RANDOM, after, sizeof after);
    return sizeof before + RANDOM + sizeof after;
}

static void hello_read(struct connection *connection, struct bytes in)
{
    struct client_link *link = connection->state;
    link->tls = (in.data[0] == ALERT || in.data[0] == HANDSHAKE) && (in.len < 2 || in.data[1] == 3);
    connection_close(connection);
}

static size_t hello_produce(struct connection *connection, uint8_t *out, size_t cap)
{
    struct client_link *link = connection->state;
    (void)cap;
    if (link->sent_hello) {
        return 0;
    }
    link->sent_hello = true;
    return put_hello(out);
}

static void hello_closed(struct connection *connection)
{
    struct client_link *link = connection->state;
    link->connection = NULL;
    loop_timer_stop(link->client->loop, &link->timer);
    if (!link->client->freeing) {
        link->probed(link);
    }
}

static void hello_dialed(struct dial *dial, int fd, const char *failure)
{
    static const struct connection_protocol protocol = {
        .on_read = hello_read, .produce = hello_produce, .on_close = hello_closed};
    struct client_link *link = dial->owner;
    (void)failure;
    if (fd < 0) {
        link->probed(link);
        return;
    }
    link->sent_hello = false;
    link->connection = connection_new(link->client->loop, fd, &protocol, link);
    connection_flush(link->connection);
    loop_timer_set(link->client->loop, &link->timer, clock_monotonic_ns() / 1000000 + ASK_MS);
}

void client_tls_probe(struct client_link *link, void (*probed)(struct client_link *link))
{
    link->probed = probed;
    link->tls = false;
    link->dial.on_done = hello_dialed;
    dial_start(&link->dial, link->client->loop, link->endpoint->host, link->endpoint->port, ASK_MS);
}

/* --- the diagnosis ------------------------------------------------------------------------------------------------ */

/* The first line of the server's response, with unprintable characters replaced. */
static const char *first_line(const struct client_link *link, char *out)
{
    size_t n = 0;
    while (n < link->first_len && link->first[n] != '\r' && link->first[n] != '\n') {
        out[n] = isprint(link->first[n]) ? (char)link->first[n] : '?';
        n++;
    }
    out[n] = '\0';
    return out;
}

static bool has_status(const struct client_link *link, const char *begin)
{
    size_t len = strlen(begin);
    return link->first_len >= 9 + len && memcmp(link->first, "HTTP/1.", 7) == 0 &&
           memcmp(link->first + 9, begin, len) == 0;
}

/* A peer port supports only HTTP/1.1, and responds to the HTTP/2 preface with status 505. */
static bool is_for_members(const struct client_link *link)
{
    return has_status(link, "505");
}

/* Other 5xx statuses may be temporary: a proxy sends them while its backend is starting. */
static bool may_pass(const struct client_link *link)
{
    return has_status(link, "5") && !is_for_members(link);
}

bool client_diagnose(const struct client_link *link, char *text, size_t size)
{
    char line[sizeof link->first + 1];
    const char *where = link->endpoint->name;
    bool lasting = false;
    if (link->tls || (link->first_len > 1 && link->first[0] == ALERT && link->first[1] == 3)) {
        lasting = true;
        snprintf(text, size, "%.160s requires TLS: use https:// and --cacert", where);
    } else if (link->settled || link->draining) {
        snprintf(text, size, "%.160s is stopping", where);
    } else if (is_for_members(link)) {
        lasting = true;
        snprintf(text, size, "%.160s supports only HTTP/1.1: is it a peer URL? Clients need a client URL", where);
    } else if (link->first_len > 0) {
        lasting = !may_pass(link);
        snprintf(text, size, "%.160s %s \"%s\"", where,
                 lasting ? "is not a gRPC server; it responded with" : "responded with", first_line(link, line));
    } else if (link->silent) {
        snprintf(text, size, "%.160s accepted the connection but sent no response", where);
    } else {
        snprintf(text, size, "%.160s closed the connection without a response", where);
    }
    return lasting;
}
