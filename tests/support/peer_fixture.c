#include "tests/support/peer_fixture.h"
#include "base/check.h"
#include "base/error.h"
#include "base/os/clock.h"
#include <stdio.h>
#include <stdlib.h>

/* --- what a member hears ------------------------------------------------------------------------------------------ */

static void on_message(void *owner, const struct raft_message *message)
{
    struct peer_fixture_member *m = owner;
    m->last = *message;
    m->messages++;
    m->by_type[message->type]++;
    m->entries += message->entry_count;
    for (size_t i = 0; i < message->entry_count; i++) {
        m->entry_bytes += raft_entry_bytes(&message->entries[i]);
        m->last_entry = message->entries[i].index;
    }
    m->last.entries = NULL;
}

static void on_unreachable(void *owner, uint64_t id)
{
    struct peer_fixture_member *m = owner;
    (void)id;
    m->unreachable++;
}

static void on_reported(void *owner, uint64_t id, bool ok)
{
    struct peer_fixture_member *m = owner;
    (void)id;
    (ok ? &m->reported_ok : &m->reported_failed)[0]++;
}

static void on_removed(void *owner)
{
    struct peer_fixture_member *m = owner;
    m->removed++;
}

static bool was_removed(void *owner, uint64_t id)
{
    const struct peer_fixture_member *m = owner;
    return id == m->removed_id;
}

static bool stops_other_history(void *owner, uint64_t id, uint64_t history)
{
    (void)history;
    return was_removed(owner, id);
}

static void describe(void *owner, struct buffer *out)
{
    const struct peer_fixture_member *m = owner;
    buffer_append(out, &m->id, sizeof m->id);
}

static void on_conflict(void *owner, struct bytes description)
{
    struct peer_fixture_member *m = owner;
    CHECK(description.len == sizeof m->conflict_with);
    memcpy(&m->conflict_with, description.data, description.len);
    m->conflicts++;
}

static int on_snapshot(void *owner, struct peer_snapshot *snapshot)
{
    struct peer_fixture_member *m = owner;
    if (m->begin_error != 0) {
        return m->begin_error;
    }
    m->begun++;
    m->snapshot = snapshot;
    m->snapshot_bytes.len = 0;
    return 0;
}

static bool on_snapshot_data(void *owner, struct peer_snapshot *snapshot, struct bytes data)
{
    struct peer_fixture_member *m = owner;
    CHECK(snapshot == m->snapshot);
    buffer_append(&m->snapshot_bytes, data.data, data.len);
    return !m->slow;
}

static void on_snapshot_finish(void *owner, struct peer_snapshot *snapshot)
{
    struct peer_fixture_member *m = owner;
    m->finished++;
    if (!m->hold) {
        m->snapshot = NULL;
        peer_snapshot_done(snapshot, m->done_error, NULL);
    }
}

static void on_snapshot_abort(void *owner, struct peer_snapshot *snapshot)
{
    struct peer_fixture_member *m = owner;
    m->aborted++;
    m->snapshot = snapshot == m->snapshot ? NULL : m->snapshot;
}

static const struct peer_events events = {
    .message = on_message,
    .report_unreachable = on_unreachable,
    .snapshot_reported = on_reported,
    .removed = on_removed,
    .was_removed = was_removed,
    .stops_other_history = stops_other_history,
    .describe = describe,
    .conflict = on_conflict,
    .snapshot_begin = on_snapshot,
    .snapshot_data = on_snapshot_data,
    .snapshot_finish = on_snapshot_finish,
    .snapshot_abort = on_snapshot_abort,
};

/* --- its port ----------------------------------------------------------------------------------------------------- */

static void handle(void *owner, struct http1_request *request)
{
    struct peer_fixture_member *m = owner;
    if (peer_handle(m->transport, request)) {
        return;
    }
    if (bytes_equal(request->path, bytes_str("/raft/probing"))) {
        http1_respond_text(request, 200, "text/plain", "{\"OK\":true,\"Now\":\"2026-11-23T02:06:30.123456789Z\"}\n");
    } else if (bytes_equal(request->path, bytes_str("/echo"))) {
        http1_set(request, "X-Etcd-Cluster-Id", "45f4d005b8294f66");
        http1_respond(request, 200, "text/plain", request->body);
    } else if (!bytes_equal(request->path, bytes_str("/silence"))) {
        http1_not_found(request);
    }
}

static bool take(void *owner, struct http1_request *request)
{
    struct peer_fixture_member *m = owner;
    return peer_take(m->transport, request);
}

static void on_accept(struct listener *listener, struct connection *connection)
{
    struct peer_fixture_member *m = listener->owner;
    http1_serve(connection, &m->options, (struct bytes){0});
}

static void on_gone(struct listener *listener)
{
    struct peer_fixture_member *m = listener->owner;
    m->gone = true;
}

void peer_fixture_listen(struct peer_fixture_member *m)
{
    char reason[256];
    int port = m->url[0] == '\0' ? 0 : atoi(strrchr(m->url, ':') + 1);
    m->options = (struct http1_options){.handle = handle, .owner = m, .take = take, .take_owner = m};
    m->listener = (struct listener){.on_accept = on_accept, .on_gone = on_gone, .owner = m};
    m->gone = false;
    CHECK(listener_open(&m->listener, &m->bed->loop, "127.0.0.1", port, reason, sizeof reason) == 0, "%s", reason);
    snprintf(m->url, sizeof m->url, "http://%s", m->listener.address);
}

void peer_fixture_deafen(struct peer_fixture_member *m)
{
    listener_close(&m->listener);
    list_each(node, &m->listener.connections)
    {
        connection_close(container_of(node, struct connection, node));
    }
    while (!m->gone) {
        loop_step(&m->bed->loop, 1);
    }
}

/* --- all of them -------------------------------------------------------------------------------------------------- */

void peer_fixture_open(struct peer_fixture *bed, size_t count)
{
    const char *version = bed->version;
    memset(bed, 0, sizeof *bed);
    bed->version = version == NULL ? "3.7.1" : version;
    bed->count = count;
    CHECK(loop_init(&bed->loop) == 0);
    for (size_t i = 0; i < count; i++) {
        struct peer_fixture_member *m = &bed->members[i];
        m->bed = bed;
        m->id = i + 1;
        peer_fixture_listen(m);
        struct peer_config config = {.loop = &bed->loop,
                                     .member_id = m->id,
                                     .cluster_id = PEER_FIXTURE_CLUSTER,
                                     .version = bed->version,
                                     .min_version = "3.0.0",
                                     .urls = m->url,
                                     .election_ms = 1000,
                                     .events = &events,
                                     .owner = m};
        m->transport = peer_transport_new(&config);
    }
}

void peer_fixture_close(struct peer_fixture *bed)
{
    for (size_t i = 0; i < bed->count; i++) { /* nobody asks a transport that is gone */
        peer_fixture_deafen(&bed->members[i]);
    }
    for (size_t i = 0; i < bed->count; i++) {
        peer_transport_free(bed->members[i].transport);
        buffer_free(&bed->members[i].snapshot_bytes);
    }
    loop_close(&bed->loop);
}

void peer_fixture_introduce(struct peer_fixture *bed, size_t a, size_t b)
{
    peer_add(bed->members[a].transport, bed->members[b].id, bed->members[b].url);
}

void peer_fixture_run(struct peer_fixture *bed, uint64_t ms)
{
    for (struct pause wait = pause_of(ms); pause_lasts(&wait);) {
        loop_step(&bed->loop, 5);
    }
}

static bool stands(struct peer_fixture *bed, size_t from, size_t to)
{
    struct peer_fixture_member *a = &bed->members[from], *b = &bed->members[to];
    return peer_fixture_until(bed, 3000, peer_active_since_ms(b->transport, a->id) != 0);
}

bool peer_fixture_connected(struct peer_fixture *bed, size_t a, size_t b)
{
    bool both = stands(bed, a, b) && stands(bed, b, a);
    peer_fixture_run(bed, 250); /* the other kind of stream, a dial later */
    return both;
}

/* --- sources ------------------------------------------------------------------------------------------------------ */

uint8_t peer_fixture_pattern(uint64_t at)
{
    return (uint8_t)(at * 31 + at / 251);
}

static ssize_t read_source(struct peer_source *source, uint8_t *out, size_t cap)
{
    struct peer_fixture_source *s = container_of(source, struct peer_fixture_source, source);
    if (s->starving) {
        return ERR_AGAIN;
    }
    if (s->broken != 0 && s->at >= s->broken) {
        return ERR_IO;
    }
    size_t n = s->size - s->at < cap ? (size_t)(s->size - s->at) : cap;
    n = s->chunk != 0 && n > s->chunk ? s->chunk : n;
    for (size_t i = 0; i < n; i++) {
        out[i] = peer_fixture_pattern(s->at + i);
    }
    s->at += n;
    return (ssize_t)n;
}

static void close_source(struct peer_source *source)
{
    container_of(source, struct peer_fixture_source, source)->closed++;
}

void peer_fixture_source(struct peer_fixture_source *s, uint64_t size)
{
    *s = (struct peer_fixture_source){.size = size};
    s->source.read = read_source;
    s->source.close = close_source;
    s->source.size_known = true;
    s->source.size_bytes = size;
}
