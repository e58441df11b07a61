/* Plays the other members for member 1 of member_fixture.h, and holds all sockets to and from that member.
 *
 * Left alone, the played members behave well: they accept streams, vote, acknowledge, commit what the member proposes,
 * and respond to its requests as kedge does. A fuzz target changes that through `member_peers` and member_peers_reply. */
#ifndef TESTS_SUPPORT_MEMBER_PEERS_H
#define TESTS_SUPPORT_MEMBER_PEERS_H

#include "tests/support/member_fixture.h"

#define MEMBER_PEERS_LAST 4 /* 2 and 3 are founding members, and 4 can be added */

/* One connection, which either side has opened. */
struct link {
    int fd; /* -1 = closed */
    uint64_t peer;
    bool accepted; /* the member has opened it */
    char path[48]; /* of the last request */
    struct buffer in, out;
    size_t sent;  /* of `out` */
    size_t chunk; /* the most bytes to send in one step; 0 = no limit */
    bool deaf;    /* it reads nothing */
    bool last;    /* it closes when `out` is sent */
};

struct member_peers {
    bool silent[MEMBER_PEERS_LAST + 1]; /* it sends no Raft messages or heartbeats unless told to */
    bool damaged;                       /* the member has decided that it needs a repair, and would now exit */
    uint8_t read_context[8];            /* of the member's last MsgReadIndex */
};
extern struct member_peers member_peers;

/* These two also open and close the fixture. */
void member_peers_open(const char *const *flags);
void member_peers_close(void);

/* Member 1's core. */
struct core *member_peers_core(void);

/* Opens or closes a played member's peer port. */
void member_peers_listen(uint64_t peer, bool on);
/* The next open link of a peer (0 = any) whose path starts with the prefix; `after` NULL = the first. */
struct link *member_peers_find(struct link *after, uint64_t peer, struct bytes prefix);
void member_peers_drop(struct link *link);

/* Starts a request on a new connection, with the headers of a peer. `headers` come first, so they win. NULL if there is
 * no connection. */
struct link *member_peers_request(uint64_t from, enum member_port port, struct bytes method, struct bytes path,
                                  struct bytes headers, struct bytes body);
/* Sends bytes on the stream that the member has opened to a peer. NULL if it has none. kind: "message" or "msgapp". */
struct link *member_peers_stream(uint64_t from, const char *kind, struct bytes bytes);
/* Sends a message on the message stream, or else with POST /raft. */
struct link *member_peers_send(uint64_t from, struct bytes message);
/* An append from `from` that follows the member's log, and commits the entries. Sets their terms and indexes. */
void member_peers_append(uint64_t from, uint64_t term, const struct raft_entry *entries, size_t count);
/* What a peer sends when it has nothing to say. */
void member_peers_heartbeats(void);

/* How the next `count` requests of the member with this path prefix are answered. The bytes must outlive the run. */
struct reply {
    struct bytes prefix, headers, body; /* body.data NULL = the usual one */
    struct bytes raw;                   /* if its data is not NULL: the whole response */
    uint64_t peer, status, count;       /* peer 0 = any; status 0 = the usual one */
    bool last;                          /* the connection is closed after it */
};
void member_peers_reply(struct reply reply);

#endif
