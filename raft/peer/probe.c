/* Probes each peer with GET /raft/probing every 4 s, to measure round-trip time and clock skew. A probe also checks
 * the identities again, which either member may have learned after their streams were opened. */
#include "base/os/clock.h"
#include "base/text/json_field.h"
#include "base/text/rfc3339.h"
#include "raft/peer/peer_impl.h"

#define DRIFT_NS INT64_C(1000000000) /* more clock skew than this is logged */
#define BEHIND_NS (DRIFT_NS / 4)

/* "Now":"2026-11-23T02:06:30.123456789Z"; false if it is missing, or not between 1970 and 2262. */
static bool parse_now(const char *answer, int64_t *out_ns)
{
    struct arena arena = {0};
    const char *text = json_field_string(bytes_str(answer), "Now", &arena);
    int64_t seconds = 0, nanoseconds = 0;
    bool found = text != NULL && rfc3339_parse(text, &seconds, &nanoseconds) != NULL;
    found = found && seconds >= 0 && seconds < INT64_MAX / 1000000000;
    *out_ns = !found ? 0 : seconds * 1000000000 + nanoseconds;
    arena_free(&arena);
    return found;
}

static void on_data(struct http1_client *client, struct bytes data)
{
    struct probe *probe = client->owner;
    size_t available = sizeof probe->answer - 1 - probe->answer_len;
    size_t n = data.len < available ? data.len : available;
    memcpy(probe->answer + probe->answer_len, data.data, n);
    probe->answer_len += n;
}

static void unhealthy(struct probe *probe, const char *why)
{
    if (!probe->unhealthy) {
        log_limited(LOG_WARN, probe->peer->id, "prober detected unhealthy status",
                    log_str("round-tripper-name", "ROUND_TRIPPER_RAFT_MESSAGE"),
                    log_hex("remote-peer-id", probe->peer->id), log_duration("rtt", probe->peer->round_trip_ns),
                    log_str("error", why));
    }
    probe->unhealthy = true;
}

static void disconnect(struct peer *peer)
{
    for (unsigned i = 0; i < STREAM_KINDS; i++) {
        stream_out_close(&peer->out[i]);
        stream_in_restart(&peer->in[i], "the members have different cluster histories");
    }
    snapshot_out_close(peer->transport, peer);
    peer_unreachable(peer);
}

static void on_done(struct http1_client *client, const char *failure)
{
    struct probe *probe = client->owner;
    uint64_t round_trip = clock_monotonic_ns() - probe->asked_ns;
    int64_t there;
    probe->answer[probe->answer_len] = '\0';
    if (failure == NULL && fence_refused(probe->peer->transport, client)) {
        disconnect(probe->peer);
        return;
    }
    if (failure != NULL || client->status != 200 || !parse_now(probe->answer, &there)) {
        unhealthy(probe, failure != NULL ? failure : "unexpected response");
        return;
    }
    probe->unhealthy = false;
    probe->peer->round_trip_ns = round_trip;
    histogram_observe(&probe->peer->counts.trips, round_trip);
    /* The peer read its clock after the request was sent, so no delay can look like a slow clock. */
    probe->clock_is_behind = there < probe->asked_wall_ns - BEHIND_NS;
    int64_t drift = probe->asked_wall_ns + (int64_t)(round_trip / 2) - there;
    if (drift > DRIFT_NS || drift < -DRIFT_NS) {
        log_limited(LOG_WARN, probe->peer->id, "prober found high clock drift",
                    log_str("round-tripper-name", "ROUND_TRIPPER_RAFT_MESSAGE"),
                    log_hex("remote-peer-id", probe->peer->id), log_duration("clock-drift", drift < 0 ? -drift : drift),
                    log_duration("rtt", round_trip));
    }
}

static void on_extra(struct loop_timer *timer)
{
    probe_send(container_of(timer, struct probe, extra));
}

void probe_init(struct probe *probe, struct peer *peer)
{
    *probe = (struct probe){.peer = peer, .extra.fire = on_extra};
    probe->client = (struct http1_client){
        .loop = peer->transport->config.loop, .owner = probe, .on_data = on_data, .on_done = on_done};
}

void probe_send(struct probe *probe)
{
    if (http1_client_busy(&probe->client)) {
        return;
    }
    struct http1_ask request = {.method = "GET",
                                .target = "/raft/probing",
                                .headers = buffer_bytes(&probe->peer->transport->headers),
                                .dial_ms = 2000,
                                .total_ms = PEER_PROBE_MS};
    probe->answer_len = 0;
    probe->asked_ns = clock_monotonic_ns();
    probe->asked_wall_ns = clock_wall_ns();
    peer_address(probe->peer->transport, peer_url(probe->peer), &request);
    http1_client_start(&probe->client, &request);
}

void probe_restart(struct probe *probe)
{
    if (http1_client_busy(&probe->client)) {
        http1_client_close(&probe->client);
    }
    probe_send(probe);
}

void probe_close(struct probe *probe)
{
    loop_timer_stop(probe->client.loop, &probe->extra);
    http1_client_close(&probe->client);
}
