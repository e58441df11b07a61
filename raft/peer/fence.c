/* Refuses members whose identity conflicts with this one's (raft/peer/identity.h).
 *
 * Every request carries the sender's identity, and the receiver compares it with its own. A refusal carries a description
 * of the receiver's history. The sender then adds its own description to its next attempts to open a stream, so that
 * both sides can report both histories, even if only one of them dials. */
#include "raft/peer/peer_impl.h"
#include <inttypes.h>

#define DESCRIPTION_LOWER "x-kedge-conflict"

/* These paths stay open despite a conflict. A member with a missing or suspect database learns its peers from them. */
static const char *const open_paths[] = {"/members", "/version", "/kedge/repair/status"};

/* --- descriptions, in hexadecimal --------------------------------------------------------------------------------- */

const char *peer_description_text(struct bytes description, struct arena *arena)
{
    char *text = arena_zalloc(arena, 2 * description.len + 1);
    for (size_t i = 0; i < description.len; i++) {
        text[2 * i] = "0123456789abcdef"[description.data[i] >> 4];
        text[2 * i + 1] = "0123456789abcdef"[description.data[i] & 15];
    }
    return text;
}

/* NULL if the owner gives none. */
static const char *describe(const struct peer_transport *t, struct arena *arena)
{
    if (t->config.events->describe == NULL) {
        return NULL;
    }
    struct buffer description = {0};
    t->config.events->describe(t->config.owner, &description);
    const char *text = peer_description_text(buffer_bytes(&description), arena);
    buffer_free(&description);
    return text;
}

void peer_describe(const struct peer_transport *t, struct http1_request *request)
{
    const char *description = describe(t, &request->arena);
    if (description != NULL) {
        http1_set(request, PEER_DESCRIPTION_HEADER, description);
    }
}

struct bytes peer_description(struct bytes text, uint8_t out[PEER_DESCRIPTION_BYTES])
{
    const size_t len = text.len % 2 == 0 && text.len / 2 <= PEER_DESCRIPTION_BYTES ? text.len / 2 : 0;
    for (size_t i = 0; i < len; i++) {
        uint64_t byte;
        if (!peer_hexadecimal(bytes_of(text.data + 2 * i, 2), &byte)) {
            return bytes_of(out, 0);
        }
        out[i] = (uint8_t)byte;
    }
    return bytes_of(out, len);
}

static void report(const struct peer_transport *t, void (*event)(void *owner, struct bytes description),
                   struct bytes text)
{
    uint8_t space[PEER_DESCRIPTION_BYTES];
    const struct bytes description = peer_description(text, space);
    if (event != NULL && description.len > 0) {
        event(t->config.owner, description);
    }
}

/* --- the receiver ------------------------------------------------------------------------------------------------- */

static uint64_t id_header(const struct http1_request *request, const char *name)
{
    uint64_t id;
    return peer_hexadecimal(http1_header(request, name), &id) ? id : 0;
}

static struct peer_identity identity_of(const struct http1_request *request)
{
    return (struct peer_identity){.history = id_header(request, "x-kedge-history"),
                                  .fingerprint = id_header(request, "x-kedge-fingerprint")};
}

/* A different cluster ID is not a conflict: peer_admit refuses that sender, as etcd does. The exception is a restored
 * member that calls an old one. It may not know the old cluster's ID, and the old member may have no identity. */
bool fence_conflicts(const struct peer_transport *t, const struct http1_request *request)
{
    if (id_header(request, "x-kedge-expected") != 0 && id_header(request, "x-raft-to") != t->config.member_id &&
        identity_of(request).history != t->identity.history) {
        return true;
    }
    return peer_identities_conflict(t->identity, identity_of(request)) &&
           id_header(request, "x-etcd-cluster-id") == t->config.cluster_id;
}

static bool is_open(const struct http1_request *request)
{
    for (size_t i = 0; i < sizeof open_paths / sizeof open_paths[0]; i++) {
        if (bytes_equal(request->path, bytes_str(open_paths[i]))) {
            return true;
        }
    }
    return false;
}

static void refuse(struct peer_transport *t, struct http1_request *request)
{
    uint64_t own = t->identity.fingerprint, remote = identity_of(request).fingerprint;
    bool other_data = own != 0 && remote != 0 && own != remote;
    if (other_data && (t->identity.history == 0 || identity_of(request).history == 0)) {
        log_limited(LOG_ERROR, remote, "refused a member that was restored from different data",
                    log_hex("local-member-id", t->config.member_id), log_hex("local-fingerprint", own),
                    log_bytes("remote-peer-id", http1_header(request, "x-server-from")),
                    log_hex("remote-fingerprint", remote),
                    log_str("advice", "run `kedgectl status`; to start one cluster from a backup, restore every member "
                                      "with the command that the first restore printed"));
    }
    report(t, t->config.events->conflict, http1_header(request, DESCRIPTION_LOWER));
    peer_describe(t, request);
    http1_error(request, 412,
                other_data ? "cluster ID mismatch: the members were restored from different data"
                           : "cluster ID mismatch: the members have different histories");
}

bool fence_refuse(struct peer_transport *t, struct http1_request *request)
{
    if (t->identity.history != 0) {
        http1_set(request, "X-Kedge-History", arena_printf(&request->arena, "%" PRIx64, t->identity.history));
    }
    if (!fence_conflicts(t, request) || is_open(request)) {
        return false;
    }
    http1_set(request, "X-Etcd-Cluster-Id", t->cluster_hex);
    /* A removal ends a conflict: it is how `member replace`, `recover` and --force-new-cluster stop the other side. */
    if (t->config.events->stops_other_history != NULL &&
        t->config.events->stops_other_history(t->config.owner, id_header(request, "x-server-from"),
                                              identity_of(request).history)) {
        peer_describe(t, request);
        http1_error(request, 410, "removed member");
    } else {
        refuse(t, request);
    }
    return true;
}

/* --- the sender --------------------------------------------------------------------------------------------------- */

void fence_describe(const struct peer *peer, struct buffer *headers)
{
    const struct peer_transport *t = peer->transport;
    struct arena arena = {0};
    const bool expected = t->config.events->expects != NULL && t->config.events->expects(t->config.owner, peer->id);
    const char *description = expected || peer->conflicts ? describe(t, &arena) : NULL;
    if (expected) {
        buffer_printf(headers, "X-Kedge-Expected: 1\r\n");
    }
    if (description != NULL) {
        buffer_printf(headers, PEER_DESCRIPTION_HEADER ": %s\r\n", description);
    }
    arena_free(&arena);
}

bool fence_refused(const struct peer_transport *t, struct http1_client *client)
{
    struct bytes description = http1_client_header(client, DESCRIPTION_LOWER);
    if (client->status != 412 || description.len == 0) {
        return false;
    }
    report(t, t->config.events->conflict, description);
    return true;
}

/* A restored member of 0.2.0 responds with 410 to every earlier member, and without a description. */
bool fence_removed(const struct peer_transport *t, struct http1_client *client)
{
    uint64_t history;
    const bool has_history = peer_hexadecimal(http1_client_header(client, "x-kedge-history"), &history);
    const struct bytes description = http1_client_header(client, DESCRIPTION_LOWER);
    if (client->status != 410) {
        return false;
    }
    report(t, t->config.events->removed_by, description);
    return !has_history || t->identity.history == 0 || history == t->identity.history || description.len > 0;
}
