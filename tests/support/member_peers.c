#include "tests/support/member_peers.h"

#include "base/check.h"
#include "base/violation.h"
#include "core/core_impl.h"
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define LINKS 48
#define REPLIES 8
#define RESPONSES_MAX 2000 /* a member may legitimately keep a conversation going for ever */

struct member_peers member_peers;

static struct {
    int listeners[MEMBER_PEERS_LAST + 1]; /* 0 = closed */
    struct link links[LINKS];
    size_t link_count, responses;
    struct reply replies[REPLIES];
    size_t reply_count;
    void (*send)(struct core_env *env, const struct raft_message *messages, size_t count); /* the server's own */
    uint64_t last_index, last_term; /* of the appends that are on their way */
    struct core *core;
    struct arena arena;
} the;

struct core *member_peers_core(void)
{
    return the.core;
}

/* --- links -------------------------------------------------------------------------------------------------------- */

void member_peers_drop(struct link *link)
{
    if (link->fd >= 0) {
        close(link->fd);
    }
    buffer_free(&link->in);
    buffer_free(&link->out);
    *link = (struct link){.fd = -1};
}

static struct link *add_link(int fd, uint64_t peer)
{
    size_t at = 0;
    while (at < the.link_count && the.links[at].fd >= 0) {
        at++;
    }
    if (at == LINKS || fd < 0) {
        close(fd);
        return NULL;
    }
    the.link_count += at == the.link_count;
    the.links[at] = (struct link){.fd = fd, .peer = peer};
    return &the.links[at];
}

struct link *member_peers_find(struct link *after, uint64_t peer, struct bytes prefix)
{
    for (struct link *link = after == NULL ? the.links : after + 1; link < the.links + the.link_count; link++) {
        if (link->fd >= 0 && (peer == 0 || link->peer == peer) && bytes_has_prefix(bytes_str(link->path), prefix)) {
            return link;
        }
    }
    return NULL;
}

void member_peers_listen(uint64_t peer, bool on)
{
    const int port = member_fixture_port(peer, MEMBER_PEER_PORT);
    if (on && the.listeners[peer] == 0) {
        unlink(arena_printf(&the.arena, "%s/%d", member_system.dir, port));
        the.listeners[peer] = member_system_listen(port);
    } else if (!on && the.listeners[peer] != 0) {
        close(the.listeners[peer]);
        the.listeners[peer] = 0;
    }
}

/* --- requests and messages to the member -------------------------------------------------------------------------- */

struct link *member_peers_request(uint64_t from, enum member_port port, struct bytes method, struct bytes path,
                                  struct bytes headers, struct bytes body)
{
    struct link *link = add_link(member_system_connect(member_fixture_port(1, port), (struct bytes){0}), from);
    if (link == NULL) {
        return NULL;
    }
    snprintf(link->path, sizeof link->path, "%.*s", (int)path.len, path.data);
    buffer_printf(&link->out, "%.*s %.*s HTTP/1.1\r\n", (int)method.len, method.data, (int)path.len, path.data);
    buffer_append(&link->out, headers.data, headers.len);
    buffer_printf(&link->out,
                  "Host: localhost\r\nConnection: close\r\nUser-Agent: kedge\r\nX-Etcd-Cluster-Id: %x\r\n"
                  "X-Server-Version: 3.7.1\r\nX-Min-Cluster-Version: 3.0.0\r\nX-Server-From: %llx\r\nX-Raft-To: 1\r\n"
                  "X-PeerURLs: http://127.0.0.1:42380\r\nContent-Length: %zu\r\n\r\n",
                  MEMBER_CLUSTER_ID, (unsigned long long)from, body.len);
    buffer_append(&link->out, body.data, body.len);
    return link;
}

struct link *member_peers_stream(uint64_t from, const char *kind, struct bytes bytes)
{
    char path[48];
    snprintf(path, sizeof path, "/raft/stream/%s/1", kind);
    struct link *link = NULL;
    while ((link = member_peers_find(link, from, bytes_str(path))) != NULL && !link->accepted) {
    }
    if (link != NULL) {
        buffer_printf(&link->out, "%zx\r\n", bytes.len);
        buffer_append(&link->out, bytes.data, bytes.len);
        buffer_append(&link->out, "\r\n", 2);
    }
    return link;
}

struct link *member_peers_send(uint64_t from, struct bytes message)
{
    uint8_t *framed = arena_alloc(&the.arena, 8 + message.len);
    put_be64(framed, message.len);
    memcpy(framed + 8, message.data, message.len);
    struct link *link = member_peers_stream(from, "message", bytes_of(framed, 8 + message.len));
    return link != NULL ? link
                        : member_peers_request(from, MEMBER_PEER_PORT, bytes_str("POST"), bytes_str("/raft"),
                                               (struct bytes){0}, message);
}

static void send_message(struct raft_message message)
{
    struct buffer encoded = {0};
    message.to = 1;
    raft_message_encode(&encoded, &message);
    member_peers_send(message.from, buffer_bytes(&encoded));
    buffer_free(&encoded);
}

void member_peers_append(uint64_t from, uint64_t term, const struct raft_entry *entries, size_t count)
{
    const uint64_t last = raft_last_index(the.core->raft);
    if (the.last_term != term || the.last_index <= last) {
        the.last_index = last;
        the.last_term = raft_term_at(the.core->raft, last);
    }
    struct raft_entry *placed = arena_alloc(&the.arena, (count + 1) * sizeof *placed);
    for (size_t i = 0; i < count; i++) {
        placed[i] = (struct raft_entry){the.last_index + 1 + i, term, entries[i].type, entries[i].data};
    }
    send_message((struct raft_message){.type = RAFT_MSG_APPEND,
                                       .from = from,
                                       .term = term,
                                       .index = the.last_index,
                                       .log_term = the.last_term,
                                       .commit = the.last_index + count,
                                       .entries = placed,
                                       .entry_count = count});
    the.last_index += count;
    the.last_term = term;
}

void member_peers_heartbeats(void)
{
    const struct raft_status status = core_raft_status(the.core);
    for (uint64_t peer = 2; peer <= MEMBER_PEERS_LAST; peer++) {
        if (member_peers.silent[peer]) {
            continue;
        }
        member_peers_stream(peer, "msgapp", bytes_of("", 1));
        member_peers_stream(peer, "message", bytes_of("\0\0\0\0\0\0\0\2\10\10", 10));
        if (peer == status.leader) {
            send_message((struct raft_message){
                .type = RAFT_MSG_HEARTBEAT, .from = peer, .term = status.term, .commit = status.commit});
        }
    }
}

/* --- responses to the member's messages --------------------------------------------------------------------------- */

static void respond_to_message(const struct raft_message *m)
{
    struct raft_message response = *m;
    response.type = m->type + 1;
    response.from = m->to;
    response.reject = false;
    switch (m->type) {
    case RAFT_MSG_PROPOSE:
        member_peers_append(m->to, the.core->term, m->entries, m->entry_count);
        return;
    case RAFT_MSG_TIMEOUT_NOW:
        member_peers_append(m->to, m->term + 1, &(struct raft_entry){0}, 1);
        return;
    case RAFT_MSG_READ_INDEX:
        response.term = the.core->term;
        response.index = the.core->commit;
        break;
    case RAFT_MSG_APPEND:
        response.index += m->entry_count;
        response.entry_count = 0;
        break;
    case RAFT_MSG_VOTE:
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_HEARTBEAT:
        break;
    default:
        return;
    }
    send_message(response);
}

/* The played members read a message before the transport has it, which saves them from decoding its streams. */
static void intercept(struct core_env *env, const struct raft_message *messages, size_t count)
{
    for (const struct raft_message *m = messages; m < messages + count; m++) {
        if (m->type == RAFT_MSG_READ_INDEX && raft_entry_bytes(m->entries) == sizeof member_peers.read_context) {
            memcpy(member_peers.read_context, m->entries->data->data, sizeof member_peers.read_context);
        }
        if (m->to >= 2 && m->to <= MEMBER_PEERS_LAST && !member_peers.silent[m->to] &&
            the.responses++ < RESPONSES_MAX) {
            respond_to_message(m);
        }
    }
    the.send(env, messages, count);
}

/* --- responses to the member's requests --------------------------------------------------------------------------- */

void member_peers_reply(struct reply reply)
{
    the.replies[the.reply_count++ % REPLIES] = reply;
}

static struct reply take_reply(const struct link *link)
{
    for (struct reply *reply = the.replies; reply < the.replies + REPLIES; reply++) {
        if (reply->count > 0 && (reply->peer == 0 || reply->peer == link->peer) &&
            bytes_has_prefix(bytes_str(link->path), reply->prefix)) {
            reply->count--;
            return *reply;
        }
    }
    return (struct reply){0};
}

static struct reply usual_reply(const char *path)
{
    static const char *const bodies[][2] = {
        {"/raft/probing", "{\"OK\":true,\"Now\":\"2027-01-15T08:16:40Z\"}"},
        {"/version", "{\"etcdserver\":\"3.7.1\",\"etcdcluster\":\"3.7.0\"}"},
        {"/members", "[{\"id\":1,\"peerURLs\":[\"http://127.0.0.1:12380\"],\"name\":\"m1\"}]"},
        {"/leases", "\x10\x01\x18\x05"},
        {"/leases/batch", "\x0a\x01\x05"},
        {"/leases/internal", "\x0a\x06\x10\x01\x18\x05\x20\x05"},
    };
    struct reply reply = {.status = strcmp(path, "/raft") == 0 || strcmp(path, "/raft/snapshot") == 0 ? 204 : 200};
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        reply.body = strcmp(path, bodies[i][0]) == 0 ? bytes_str(bodies[i][1]) : reply.body;
    }
    return reply;
}

static void respond_to_request(struct link *link)
{
    const struct reply reply = take_reply(link), usual = usual_reply(link->path);
    const uint64_t status = reply.status != 0 ? reply.status : usual.status;
    const struct bytes body = reply.body.data != NULL ? reply.body : usual.body;
    link->last = reply.last;
    if (reply.raw.data != NULL) {
        buffer_append(&link->out, reply.raw.data, reply.raw.len);
        return;
    }
    buffer_printf(&link->out, "HTTP/1.1 %llu Status\r\n", (unsigned long long)status);
    buffer_append(&link->out, reply.headers.data, reply.headers.len);
    buffer_printf(&link->out, "X-Etcd-Cluster-Id: %x\r\nX-Server-Version: 3.7.1\r\n", MEMBER_CLUSTER_ID);
    if (status == 200 && bytes_has_prefix(bytes_str(link->path), bytes_str("/raft/stream/"))) {
        buffer_printf(&link->out, "Transfer-Encoding: chunked\r\n\r\n");
    } else {
        buffer_printf(&link->out, "Content-Length: %zu\r\n\r\n", body.len);
        buffer_append(&link->out, body.data, body.len);
    }
}

/* The member sends one request at a time, and always says how long its body is. */
static void read_request(struct link *link)
{
    static const char field[] = "\r\nContent-Length: ";
    const char *head = (const char *)link->in.data, *end = memmem(head, link->in.len, "\r\n\r\n", 4);
    if (end == NULL) {
        return;
    }
    const char *length = memmem(head, (size_t)(end - head), field, sizeof field - 1);
    const char *path = (const char *)memchr(head, ' ', link->in.len);
    size_t path_len = 0;
    while (path != NULL && path + 1 + path_len < end && path[1 + path_len] != ' ') {
        path_len++;
    }
    snprintf(link->path, sizeof link->path, "%.*s", (int)path_len, path == NULL ? "" : path + 1);
    if (link->in.len - (size_t)(end + 4 - head) >=
        (length == NULL ? 0 : strtoul(length + sizeof field - 1, NULL, 10))) {
        link->in.len = 0;
        respond_to_request(link);
    }
}

/* --- a step ------------------------------------------------------------------------------------------------------- */

static bool step_link(struct link *link)
{
    static uint8_t received[65536];
    const ssize_t got = link->deaf ? -1 : read(link->fd, received, sizeof received);
    const bool ended = got == 0 || (got < 0 && !link->deaf && errno != EAGAIN);
    if (got > 0 && link->accepted) {
        buffer_append(&link->in, received, (size_t)got);
        read_request(link);
    }
    size_t left = link->out.len - link->sent;
    if (ended || (left == 0 && link->last)) {
        member_peers_drop(link);
        return true;
    }
    left = link->chunk != 0 && link->chunk < left && link->sent < 1000 ? link->chunk : left;
    const ssize_t sent = left == 0 ? 0 : send(link->fd, link->out.data + link->sent, left, MSG_NOSIGNAL);
    link->sent += sent > 0 ? (size_t)sent : 0;
    return got > 0 || sent > 0;
}

static bool step(void)
{
    struct pollfd polled[MEMBER_PEERS_LAST + 1 + LINKS], *links = polled + MEMBER_PEERS_LAST + 1;
    const size_t count = the.link_count;
    bool any = false;
    for (size_t i = 0; i <= MEMBER_PEERS_LAST; i++) {
        polled[i] = (struct pollfd){.fd = the.listeners[i] == 0 ? -1 : the.listeners[i], .events = POLLIN};
    }
    for (size_t i = 0; i < count; i++) {
        links[i] = (struct pollfd){.fd = the.links[i].fd, .events = POLLIN};
    }
    CHECK(poll(polled, MEMBER_PEERS_LAST + 1 + count, 0) >= 0 || errno == EINTR);
    for (size_t i = 0; i < count; i++) {
        struct link *link = &the.links[i];
        if (link->fd >= 0 && (links[i].revents != 0 || link->sent < link->out.len || link->last)) {
            any |= step_link(link);
        }
    }
    for (uint64_t peer = 2; peer <= MEMBER_PEERS_LAST; peer++) {
        if (polled[peer].revents != 0) {
            struct link *link = add_link(accept4(polled[peer].fd, NULL, NULL, SOCK_NONBLOCK), peer);
            if (link != NULL) {
                link->accepted = true;
            }
            any = true;
        }
    }
    return any;
}

static void damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    (void)env, (void)damage;
    log_warn("the member would exit for a repair", log_str("cause", reason));
    member_peers.damaged = true;
}

void member_peers_open(const char *const *flags)
{
    violations_tolerate();
    member_fixture_open(&(struct member_fixture_options){.members = 3, .running = 1, .flags = flags, .step = step});
    for (uint64_t peer = 2; peer <= MEMBER_PEERS_LAST; peer++) {
        member_peers_listen(peer, true);
    }
    struct member *member = &member_fixture_member(1)->member;
    the.core = member->core;
    the.send = member->engine.env.send;
    member->engine.env.send = intercept;
    member->engine.env.damaged = damaged;
    member_fixture_run();
}

void member_peers_close(void)
{
    member_fixture_close();
    for (uint64_t peer = 2; peer <= MEMBER_PEERS_LAST; peer++) {
        member_peers_listen(peer, false);
    }
    for (size_t i = 0; i < the.link_count; i++) {
        member_peers_drop(&the.links[i]);
    }
    arena_free(&the.arena);
    memset(&the, 0, sizeof the);
    member_peers = (struct member_peers){0};
}
