/* Tells clients that are locked out from probes and scans, and counts both. */
#include "server/security/refusals.h"

#include "base/text/escape.h"
#include "core/health/vitals.h"
#include "grpc/metrics/metrics_format.h"
#include <stdio.h>

#define FORGET_MS 150000 /* a gRPC client waits up to two minutes and a fifth between attempts */

/* A Go client withholds a certificate that the member's CAs did not issue, so a missing one counts too, unless the
 * caller does not speak HTTP/2: that is a load balancer's TLS check. */
static bool is_of_certificate(const struct tls_rejection *rejection)
{
    return net_failure_is_of_certificate(rejection->kind) || (rejection->no_certificate && rejection->http2);
}

static uint64_t recent_count(const struct refused_host *host, uint64_t now_ms)
{
    return now_ms - host->last_ms < FORGET_MS ? host->count : 0;
}

/* A new host replaces the one with the fewest failures, so that strays do not displace a client that keeps trying. */
static struct refused_host *slot_of(struct refusals *refusals, const char *host, uint64_t now_ms)
{
    struct refused_host *least = refusals->hosts;
    for (struct refused_host *slot = refusals->hosts; slot < refusals->hosts + REFUSAL_HOSTS; slot++) {
        if (recent_count(slot, now_ms) > 0 && strcmp(slot->host, host) == 0) {
            return slot;
        }
        least = recent_count(slot, now_ms) < recent_count(least, now_ms) ? slot : least;
    }
    *least = (struct refused_host){.first_ms = now_ms};
    snprintf(least->host, sizeof least->host, "%s", host);
    return least;
}

void refusals_add(struct refusals *refusals, enum refusal_port port, const struct tls_rejection *rejection,
                  uint64_t now_ms)
{
    if (!is_of_certificate(rejection)) {
        refusals->other[port]++;
        return;
    }
    refusals->of_certificate[port]++;
    if (port == REFUSAL_CLIENT) { /* the links in the health stats cover the peers */
        const char *peer = rejection->connection->peer;
        char host[sizeof refusals->hosts[0].host];
        snprintf(host, sizeof host, "%.*s", tls_host_length(peer), peer);
        struct refused_host *slot = slot_of(refusals, host, now_ms);
        slot->count++;
        slot->last_ms = now_ms;
        slot->by_client = rejection->kind == NET_FAILURE_REJECTED;
        escape_text_into(slot->error, sizeof slot->error, bytes_str(rejection->error)); /* protobuf needs UTF-8 */
    }
}

void refusals_report(const struct refusals *refusals, uint64_t now_ms, Kedgepb__Vitals *vitals, struct arena *arena)
{
    vitals->refused_clients = arena_alloc(arena, REFUSAL_HOSTS * sizeof(Kedgepb__RefusedClient *));
    for (const struct refused_host *slot = refusals->hosts; slot < refusals->hosts + REFUSAL_HOSTS; slot++) {
        if (recent_count(slot, now_ms) > 0) {
            Kedgepb__RefusedClient *client = vitals_new(arena, RefusedClient, refused_client);
            client->host = arena_printf(arena, "%s", slot->host);
            client->error = arena_printf(arena, "%s", slot->error);
            client->handshakes = slot->count;
            client->first_ms = now_ms - slot->first_ms;
            client->last_ms = now_ms - slot->last_ms;
            client->by_client = slot->by_client;
            vitals->refused_clients[vitals->n_refused_clients++] = client;
        }
    }
}

void refusals_metrics(const struct refusals *refusals, struct buffer *out)
{
    static const char name[] = "kedge_tls_handshake_failures_total";
    metrics_head(out, name, "counter", "Failed TLS handshakes of incoming connections, by port and reason.");
    metrics_row(out, name, "port=\"client\",reason=\"certificate\"", (double)refusals->of_certificate[REFUSAL_CLIENT]);
    metrics_row(out, name, "port=\"client\",reason=\"other\"", (double)refusals->other[REFUSAL_CLIENT]);
    metrics_row(out, name, "port=\"peer\",reason=\"certificate\"", (double)refusals->of_certificate[REFUSAL_PEER]);
    metrics_row(out, name, "port=\"peer\",reason=\"other\"", (double)refusals->other[REFUSAL_PEER]);
}
