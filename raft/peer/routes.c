/* Routes requests for the Raft endpoints of the peer port (peer.md "Endpoints"). */
#include "base/error.h"
#include "raft/peer/peer_impl.h"
#include <stdlib.h>

/* Registers an unknown sender as a remote, so that it can be sent responses. */
static void add_unknown_sender(struct peer_transport *t, const struct http1_request *request)
{
    struct bytes from = http1_header(request, "x-server-from"), urls = http1_header(request, "x-peerurls");
    uint64_t id;
    if (urls.len == 0 || !peer_hexadecimal(from, &id) || id == RAFT_NONE || peer_find(t, id) != NULL) {
        return;
    }
    char *text = mem_printf("%.*s", (int)urls.len, (const char *)urls.data);
    peer_add_remote(t, id, text);
    free(text);
}

/* --- /raft/stream/ ------------------------------------------------------------------------------------------------ */

/* Parses /raft/stream/message/ID or /raft/stream/msgapp/ID. *from is the ID. */
static bool stream_path(struct bytes path, enum stream_kind *kind, struct bytes *from)
{
    static const char *const kinds[STREAM_KINDS] = {
        [STREAM_MESSAGE] = "/raft/stream/message/",
        [STREAM_MSGAPP] = "/raft/stream/msgapp/",
    };
    for (unsigned i = 0; i < STREAM_KINDS; i++) {
        const struct bytes prefix = bytes_str(kinds[i]);
        if (bytes_has_prefix(path, prefix)) {
            *kind = (enum stream_kind)i;
            *from = bytes_skip(path, prefix.len);
            return memchr(from->data, '/', from->len) == NULL;
        }
    }
    return false;
}

static void log_other_id(struct peer_transport *t, uint64_t from, uint64_t to)
{
    log_limited(LOG_WARN, from, "a peer expects another member ID at this peer URL",
                log_hex("local-member-id", t->config.member_id), log_hex("remote-peer-id", from),
                log_hex("expected-member-id", to),
                log_str("advice", "after `kedgectl member replace`, restart this member, and it joins; "
                                  "otherwise check the peer URLs in `kedgectl member list`"));
}

/* Returns the member that requests the stream, or NULL after responding with a refusal. */
static struct peer *requesting_member(struct peer_transport *t, struct http1_request *request, struct bytes from)
{
    uint64_t id, to;
    if (!peer_hexadecimal(from, &id)) {
        http1_error(request, 404, "invalid from");
        return NULL;
    }
    if (t->config.events->was_removed(t->config.owner, id)) {
        peer_describe(t, request);
        http1_error(request, 410, "removed member");
        return NULL;
    }
    const bool has_recipient = peer_hexadecimal(http1_header(request, "x-raft-to"), &to);
    if (has_recipient && to != t->config.member_id) {
        log_other_id(t, id, to);
    }
    struct peer *peer = peer_find(t, id);
    if (peer == NULL || peer->remote) {
        add_unknown_sender(t, request);
        http1_error(request, 404, "error sender not found");
        return NULL;
    }
    if (!has_recipient || to != t->config.member_id) {
        http1_error(request, 412, "to field mismatch");
        return NULL;
    }
    return peer;
}

static void stream(struct peer_transport *t, struct http1_request *request)
{
    struct bytes from;
    enum stream_kind kind;
    http1_set(request, "X-Server-Version", t->config.version);
    if (!peer_admit(t, request)) {
        return;
    }
    if (!stream_path(request->path, &kind, &from)) {
        http1_error(request, 404, "invalid path");
        return;
    }
    struct peer *peer = requesting_member(t, request, from);
    if (peer != NULL) {
        stream_out_attach(&peer->out[kind], request);
    }
}

/* --- /kedge/stopping ---------------------------------------------------------------------------------------------- */

static void stopping(struct peer_transport *t, struct http1_request *request)
{
    uint64_t id;
    if (!peer_admit(t, request)) {
        return;
    }
    if (peer_hexadecimal(http1_header(request, "x-server-from"), &id) && peer_known(t, id) &&
        t->config.events->stopping != NULL) {
        t->config.events->stopping(t->config.owner, id);
    }
    http1_respond_text(request, 200, NULL, "");
}

/* --- dispatch ----------------------------------------------------------------------------------------------------- */

bool peer_take(void *owner, struct http1_request *request)
{
    struct peer_transport *t = owner;
    if (fence_refuse(t, request)) {
        return true;
    }
    bool post = bytes_equal(request->path, bytes_str("/raft"));
    if ((!post && !bytes_equal(request->path, bytes_str("/raft/snapshot"))) || !http1_method_is(request, "POST")) {
        return false; /* peer_handle serves or refuses it */
    }
    if (peer_admit(t, request)) {
        add_unknown_sender(t, request);
        (post ? post_in_take : snapshot_in_take)(t, request);
    }
    return true;
}

bool peer_handle(void *owner, struct http1_request *request)
{
    struct peer_transport *t = owner;
    if (bytes_equal(request->path, bytes_str("/raft")) || bytes_equal(request->path, bytes_str("/raft/snapshot"))) {
        http1_is_only(request, "POST"); /* peer_take has handled every POST */
    } else if (bytes_has_prefix(request->path, bytes_str("/raft/stream/"))) {
        if (http1_is_only(request, "GET")) {
            stream(t, request);
        }
    } else if (bytes_equal(request->path, bytes_str(PEER_STOPPING_PATH))) {
        stopping(t, request);
    } else {
        return false;
    }
    return true;
}
