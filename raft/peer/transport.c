/* The transport object: adds and removes peers, and picks the channel for each message. */
#include "base/check.h"
#include "base/error.h"
#include "raft/peer/peer_impl.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* --- members and remotes ------------------------------------------------------------------------------------------ */

/* Sets a peer's URLs. Keeps the old ones if the new ones are unusable. */
static bool set_urls(struct peer *peer, const char *text)
{
    struct arena arena = {0};
    struct url_list urls;
    const char *error = peer_parse_urls(peer->transport, &arena, text, &urls);
    if (error != NULL) {
        if (!peer->remote) { /* unknown senders must not fill the server log */
            log_warn("peer URLs cannot be used", log_hex("remote-peer-id", peer->id), log_str("urls", text),
                     log_str("error", error));
        }
        arena_free(&arena);
        return false;
    }
    arena_free(&peer->arena);
    free(peer->urls_text);
    peer->arena = arena;
    peer->urls = urls;
    peer->urls_text = mem_strdup(text);
    peer->url_at = 0;
    return true;
}

static void free_memory(struct peer *peer)
{
    if (!peer->remote) {
        for (unsigned i = 0; i < STREAM_KINDS; i++) {
            stream_in_free(&peer->in[i]);
        }
    }
    arena_free(&peer->arena);
    free(peer->urls_text);
    free(peer);
}

static void free_peer(struct loop_later *later)
{
    free_memory(container_of(later, struct peer, freeing));
}

/* Creates a member or a remote, without connecting to it. NULL if its URLs are unusable. */
static struct peer *new_peer(struct peer_transport *t, uint64_t id, const char *urls, bool remote)
{
    struct peer *peer = mem_zalloc(sizeof *peer);
    peer->transport = t;
    peer->id = id;
    peer->remote = remote;
    peer->counts.trips.scale = &HISTOGRAM_QUICK;
    peer->counts.snapshots_out.took.scale = peer->counts.snapshots_in.took.scale = &HISTOGRAM_SNAPSHOT;
    snprintf(peer->hex, sizeof peer->hex, "%" PRIx64, id);
    if (!set_urls(peer, urls)) {
        arena_free(&peer->arena);
        free(peer);
        return NULL;
    }
    pipeline_init(&peer->pipeline, peer);
    list_push_back(&t->peers, &peer->node);
    t->remote_count += remote;
    return peer;
}

static void close_peer(struct peer *peer)
{
    struct peer_transport *t = peer->transport;
    list_remove(&peer->node);
    peer->gone = true;
    t->remote_count -= peer->remote;
    for (unsigned i = 0; i < STREAM_KINDS && !peer->remote; i++) {
        stream_out_close(&peer->out[i]);
        stream_in_close(&peer->in[i]);
    }
    if (!peer->remote) {
        probe_close(&peer->probe);
    }
    pipeline_close(&peer->pipeline);
    snapshot_out_close(t, peer);
    loop_later(t->config.loop, &peer->freeing, free_peer);
}

static void become_member(struct peer *peer)
{
    peer->remote = false;
    peer->transport->remote_count--;
    for (unsigned i = 0; i < STREAM_KINDS; i++) {
        stream_out_init(&peer->out[i], peer, (enum stream_kind)i);
        stream_in_start(&peer->in[i], peer, (enum stream_kind)i);
    }
    probe_init(&peer->probe, peer);
}

/* A remote that becomes a member keeps its queued POSTs. A joining member proposes its own name to the leader before it
 * has applied the entry that adds the leader. */
void peer_add(struct peer_transport *t, uint64_t id, const char *urls)
{
    CHECK(id != RAFT_NONE && id != t->config.member_id, "a member cannot be its own peer");
    struct peer *peer = peer_find(t, id);
    if (peer == NULL) {
        peer = new_peer(t, id, urls, true);
    } else if (strcmp(peer->urls_text, urls) != 0) {
        set_urls(peer, urls);
    }
    if (peer != NULL && peer->remote) {
        become_member(peer);
        log_info("added remote peer", log_hex("local-member-id", t->config.member_id), log_hex("remote-peer-id", id),
                 log_str("remote-peer-urls", urls));
    }
}

void peer_remove(struct peer_transport *t, uint64_t id)
{
    struct peer *peer = peer_find(t, id);
    if (peer != NULL) {
        log_info("removed remote peer", log_hex("local-member-id", t->config.member_id),
                 log_hex("removed-remote-peer-id", id));
        close_peer(peer);
    }
}

bool peer_known(const struct peer_transport *t, uint64_t id)
{
    const struct peer *peer = peer_find(t, id);
    return peer != NULL && !peer->remote;
}

void peer_add_remote(struct peer_transport *t, uint64_t id, const char *urls)
{
    if (id != RAFT_NONE && id != t->config.member_id && peer_find(t, id) == NULL &&
        t->remote_count < PEER_REMOTES_MAX) {
        new_peer(t, id, urls, true);
    }
}

/* --- outgoing messages -------------------------------------------------------------------------------------------- */

static void send_one(struct peer_transport *t, const struct raft_message *m)
{
    CHECK(m->type != RAFT_MSG_SNAPSHOT, "snapshots must be sent with peer_send_snapshot");
    struct peer *peer = m->to == RAFT_NONE ? NULL : peer_find(t, m->to);
    if (peer == NULL) {
        return;
    }
    if (!peer->remote && m->type == RAFT_MSG_APPEND && stream_out_send(&peer->out[STREAM_MSGAPP], m)) {
        return;
    }
    if (!peer->remote && stream_out_send(&peer->out[STREAM_MESSAGE], m)) {
        return;
    }
    pipeline_send(&peer->pipeline, m);
}

void peer_send(struct peer_transport *t, const struct raft_message *messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        send_one(t, &messages[i]);
    }
}

/* --- lifecycle ---------------------------------------------------------------------------------------------------- */

static void on_probe(struct loop_timer *timer)
{
    struct peer_transport *t = container_of(timer, struct peer_transport, probe_timer);
    list_each(node, &t->peers)
    {
        struct peer *peer = container_of(node, struct peer, node);
        if (!peer->remote) {
            probe_send(&peer->probe);
        }
    }
    loop_timer_set(t->config.loop, &t->probe_timer, loop_now_ms(t->config.loop) + PEER_PROBE_MS);
}

struct peer_transport *peer_transport_new(const struct peer_config *config)
{
    struct peer_transport *t = mem_zalloc(sizeof *t);
    t->config = *config;
    t->urls = mem_strdup(config->urls);
    snprintf(t->cluster_hex, sizeof t->cluster_hex, "%" PRIx64, config->cluster_id);
    list_init(&t->peers);
    list_init(&t->snapshots_out);
    list_init(&t->snapshots_in);
    list_init(&t->posts_in);
    list_init(&t->calls);
    list_init(&t->spare_calls);
    peer_pool_init(&t->pool);
    peer_make_headers(t);
    t->probe_timer.fire = on_probe;
    loop_timer_set(config->loop, &t->probe_timer, loop_now_ms(config->loop) + PEER_PROBE_MS);
    return t;
}

void peer_set_urls(struct peer_transport *t, const char *urls)
{
    free(t->urls);
    t->urls = mem_strdup(urls);
    peer_make_headers(t);
}

/* Probes check the new identity. Reopening the streams instead would lose messages right after every bootstrap. */
void peer_set_identity(struct peer_transport *t, struct peer_identity identity)
{
    if (identity.history == t->identity.history && identity.fingerprint == t->identity.fingerprint) {
        return;
    }
    t->identity = identity;
    peer_make_headers(t);
    list_each(node, &t->peers)
    {
        struct peer *peer = container_of(node, struct peer, node);
        if (!peer->remote && !peer_down(peer)) {
            probe_restart(&peer->probe);
        }
    }
}

/* Freeing is deferred, and the peers must be freed before the transport that they point to. */
static void free_peers(struct peer_transport *t)
{
    while (!list_empty(&t->peers)) {
        struct peer *peer = list_first(&t->peers, struct peer, node);
        close_peer(peer);
    }
}

static void free_transport(struct loop_later *later)
{
    struct peer_transport *t = container_of(later, struct peer_transport, report);
    peer_pool_free(&t->pool);
    buffer_free(&t->headers);
    free(t->urls);
    free(t);
}

void peer_transport_free(struct peer_transport *t)
{
    if (t == NULL) {
        return;
    }
    snapshot_out_close(t, NULL);
    snapshot_in_close_all(t);
    post_in_close_all(t);
    call_close_all(t);
    free_peers(t);
    loop_timer_stop(t->config.loop, &t->probe_timer);
    if (t->report_queued) {
        list_remove(&t->report.node);
    }
    loop_later(t->config.loop, &t->report, free_transport);
}
