/* The state of one peer: its URLs, whether it is active, and the messages received from it. The other transport
 * files build on this one. */
#include "base/error.h"
#include "raft/peer/peer_impl.h"
#include <stdio.h>

struct peer *peer_find(const struct peer_transport *t, uint64_t id)
{
    list_each(node, &t->peers)
    {
        struct peer *peer = container_of(node, struct peer, node);
        if (peer->id == id) {
            return peer;
        }
    }
    return NULL;
}

/* --- URLs --------------------------------------------------------------------------------------------------------- */

/* Drops the URLs that need TLS which this member cannot provide. It never falls back to plain text. */
static void drop_unsupported_urls(const struct peer_transport *t, struct url_list *urls)
{
    bool tls = t != NULL && t->config.tls != NULL;
    size_t kept = 0;
    for (size_t i = 0; i < urls->count; i++) {
        if (urls->items[i].scheme != URL_UNIXS && (tls || urls->items[i].scheme != URL_HTTPS)) {
            urls->items[kept++] = urls->items[i];
        }
    }
    urls->count = kept;
}

const char *peer_parse_urls(const struct peer_transport *t, struct arena *arena, const char *text,
                            struct url_list *urls)
{
    const char *error = url_list_parse(arena, text, urls);
    if (error != NULL || urls->count == 0) {
        return error != NULL ? error : "the URL list is empty";
    }
    drop_unsupported_urls(t, urls);
    return urls->count == 0 ? "the URLs require TLS: start this member with --peer-trusted-ca-file, --peer-cert-file "
                              "and --peer-key-file"
                            : NULL;
}

const struct url *peer_url(const struct peer *peer)
{
    return &peer->urls.items[peer->url_at];
}

void peer_next_url(struct peer *peer)
{
    peer->url_at = (peer->url_at + 1) % peer->urls.count;
}

void peer_address(const struct peer_transport *t, const struct url *url, struct http1_ask *request)
{
    bool is_path = url->scheme == URL_UNIX || url->scheme == URL_UNIXS;
    request->tls = url->scheme == URL_HTTPS ? t->config.tls : NULL;
    request->host = url->host;
    request->port = is_path ? -1 : url->port;
}

/* --- status ------------------------------------------------------------------------------------------------------- */

void peer_active(struct peer *peer)
{
    if (peer->active_since_ms == 0) {
        uint64_t now = loop_now_ms(peer->transport->config.loop);
        peer->active_since_ms = now == 0 ? 1 : now;
        log_limited(LOG_INFO, peer->id, "peer became active", log_hex("peer-id", peer->id));
        /* Its host may have booted with a wrong clock. A peer that flaps must not cause a probe each time. */
        if (!peer->remote && !peer->gone && now >= peer->probe.extra_after_ms) {
            peer->probe.extra_after_ms = now + PEER_PROBE_MS;
            loop_timer_set(peer->transport->config.loop, &peer->probe.extra, now);
        }
    }
}

void peer_inactive(struct peer *peer, const char *action, const char *why)
{
    if (peer->active_since_ms != 0) {
        char text[512];
        snprintf(text, sizeof text, "failed to %s %s (%s)", action, peer->hex, why);
        peer->active_since_ms = 0;
        peer->counts.disconnects++;
        log_limited(LOG_WARN, peer->id, "peer became inactive (message send to peer failed)",
                    log_hex("peer-id", peer->id), log_str("error", text));
    }
}

bool peer_down(const struct peer *peer)
{
    return !peer->remote && peer->in[STREAM_MESSAGE].unanswered;
}

uint64_t peer_active_since_ms(const struct peer_transport *t, uint64_t id)
{
    const struct peer *peer = peer_find(t, id);
    return peer == NULL ? 0 : peer->active_since_ms;
}

bool peer_clock_is_behind(const struct peer_transport *t, uint64_t id)
{
    const struct peer *peer = peer_find(t, id);
    return peer != NULL && peer->probe.clock_is_behind;
}

uint64_t peer_round_trip_ns(const struct peer_transport *t, uint64_t id)
{
    const struct peer *peer = peer_find(t, id);
    return peer == NULL ? 0 : peer->round_trip_ns;
}

const struct peer_counts *peer_counts(const struct peer_transport *t, uint64_t id)
{
    const struct peer *peer = peer_find(t, id);
    return peer == NULL ? NULL : &peer->counts;
}

void peer_snapshot_begins(struct peer_snapshots *snapshots)
{
    snapshots->under_way++;
}

void peer_snapshot_ends(struct peer_snapshots *snapshots, bool good, uint64_t took_ms)
{
    snapshots->under_way -= snapshots->under_way > 0; /* a peer that was added again meanwhile has fresh counters */
    snapshots->good += good;
    snapshots->failed += !good;
    if (good) {
        histogram_observe(&snapshots->took, took_ms * 1000000);
    }
}

/* A callback may add or remove peers, so the search restarts after each one. */
static void report_unreachable(struct loop_later *later)
{
    struct peer_transport *t = container_of(later, struct peer_transport, report);
    bool more = true;
    t->report_queued = false;
    while (more) {
        more = false;
        list_each(node, &t->peers)
        {
            struct peer *peer = container_of(node, struct peer, node);
            if (peer->unreachable) {
                peer->unreachable = false;
                t->config.events->report_unreachable(t->config.owner, peer->id);
                more = true;
                break;
            }
        }
    }
    loop_again(t->config.loop); /* the callbacks may have created work */
}

void peer_unreachable(struct peer *peer)
{
    struct peer_transport *t = peer->transport;
    peer->unreachable = true;
    peer->counts.sent_failures++;
    if (!t->report_queued) {
        t->report_queued = true;
        loop_later(t->config.loop, &t->report, report_unreachable);
    }
}

uint64_t peer_dropped(struct peer *peer)
{
    uint64_t now = loop_now_ms(peer->transport->config.loop), count = ++peer->unlogged_drops;
    peer_unreachable(peer);
    if (now < peer->next_drop_log_ms) {
        return 0;
    }
    peer->next_drop_log_ms = now + PEER_DROP_LOG_MS;
    peer->unlogged_drops = 0;
    return count;
}

/* --- incoming messages -------------------------------------------------------------------------------------------- */

/* The entries of an append must be consecutive, with terms that never decrease. Others would corrupt the log. */
static bool entries_follow(const struct raft_message *m)
{
    uint64_t term = m->log_term;
    if (m->index > UINT64_MAX - m->entry_count) {
        return false;
    }
    for (size_t i = 0; i < m->entry_count; i++) {
        const struct raft_entry *e = &m->entries[i];
        if (e->index != m->index + 1 + i || e->term < term || e->term > m->term) {
            return false;
        }
        term = e->term;
    }
    return true;
}

/* Term 0 marks a local message in Raft. Only forwarded messages may arrive without a term
 * (raft.md "Message fields"). */
static bool needs_term(const struct raft_message *m)
{
    return m->type != RAFT_MSG_PROPOSE && m->type != RAFT_MSG_READ_INDEX && m->type != RAFT_MSG_TRANSFER_LEADER;
}

/* Messages from a removed member are ignored, except MsgTimeoutNow. A removed leader can send that only after the
 * transferee has all of its entries, which may include the removal. */
static bool from_removed(const struct peer_config *config, const struct raft_message *m)
{
    return m->type != RAFT_MSG_TIMEOUT_NOW && config->events->was_removed(config->owner, m->from);
}

int peer_deliver(struct peer_transport *t, const struct raft_message *m)
{
    const struct peer_config *config = &t->config;
    if (m->from == RAFT_NONE || (m->term == 0 && needs_term(m)) || (m->type == RAFT_MSG_APPEND && !entries_follow(m))) {
        return ERR_MALFORMED;
    }
    if (m->to != config->member_id || m->type == RAFT_MSG_SNAPSHOT || from_removed(config, m)) {
        return ERR_ABSENT;
    }
    config->events->message(config->owner, m);
    return 0;
}
