/* A stream socket on the event loop, below a protocol (HTTP/2, HTTP/1, or the detection of which one is in use).
 *
 * Reading is level-triggered: each event causes one read into the loop's shared buffer, which is passed to the
 * protocol. To write, the protocol calls connection_flush. At the end of the loop iteration its `produce` callback
 * fills the loop's shared write buffer. Whatever the socket does not accept is buffered (at most LOOP_WRITE_BYTES),
 * and `produce` is not called again until that is sent. A peer that does not read therefore costs one buffer.
 *
 * `transport` sits between socket and protocol: plain read(2)/write(2), or TLS (base/net/tls/tls.h).
 *
 * Thread: event loop only. */
#ifndef BASE_NET_CONNECTION_H
#define BASE_NET_CONNECTION_H

#include "base/bytes.h"
#include "base/net/loop.h"
#include <sys/types.h>

struct connection;

/* The byte transport. read and write return a byte count, 0 at the end of input, or -errno (including -EAGAIN). */
struct connection_transport {
    ssize_t (*read)(struct connection *connection, uint8_t *out, size_t cap);
    ssize_t (*write)(struct connection *connection, const uint8_t *data, size_t len);
    void (*finish)(struct connection *connection); /* nothing more will be written; reading goes on */
    void (*close)(struct connection *connection);  /* frees the transport's state, before the socket closes */
};
extern const struct connection_transport connection_plain;
/* Writes to the socket, for transports. `more` sets MSG_MORE, so that the kernel waits for the data that follows. */
ssize_t connection_send(struct connection *connection, const uint8_t *data, size_t len, bool more);

/* A transport that is not ready holds its connection. MUTE stops calls to the protocol's `produce`. DEAF also stops
 * reading from the socket. */
enum connection_hold { CONNECTION_FREE, CONNECTION_MUTE, CONNECTION_DEAF };

/* The callbacks of the protocol that runs over a connection. */
struct connection_protocol {
    /* Delivers bytes from the peer, valid until the function returns. It may call connection_close. */
    void (*on_read)(struct connection *connection, struct bytes in);
    /* The peer closed its side. Default (NULL): connection_close. */
    void (*on_end)(struct connection *connection);
    /* Writes at most cap (>= 64 KiB) bytes of output to `out`, and returns the count. If that exceeds cap/2 and the
     * socket accepts everything, it is called again in the same event loop iteration. */
    size_t (*produce)(struct connection *connection, uint8_t *out, size_t cap);
    /* Called when the socket has accepted all output from `produce`. May be NULL. */
    void (*on_drained)(struct connection *connection);
    /* Called exactly once, when either side closes the connection or it breaks. It must free the protocol's state. The
     * connection is freed later in the same event loop iteration. */
    void (*on_close)(struct connection *connection);
};

/* The fields that every read and write uses come first, to share cache lines. */
struct connection {
    struct loop_fd fd;
    struct loop *loop;
    const struct connection_transport *transport;
    const struct connection_protocol *protocol;
    void *state; /* owned by the protocol */
    struct loop_flush flush;
    struct buffer pending; /* output that the socket has not accepted yet */
    size_t pending_sent;   /* bytes of `pending` already sent */
    uint64_t received_bytes, sent_bytes;
    bool reading, closing, close_when_drained, lingering;
    enum connection_hold hold;
    bool more;   /* set by connection_flush_more */
    bool urgent; /* set by connection_urgent */

    void *transport_state; /* owned by the transport */
    struct loop_timer linger;
    struct loop_later freeing;
    char peer[64];            /* "127.0.0.1:53412", "[::1]:53412", "@" */
    bool secure;              /* the connection uses TLS */
    struct bytes common_name; /* from the peer's verified certificate; data NULL = none. Owned by TLS */
    struct list node;         /* for the owner's list of connections */
    void (*on_free)(struct connection *connection); /* set by the owner; may be NULL */
    void *owner;
};

/* Takes over a connected, non-blocking socket. Reads begin in the next poll. Never NULL. */
struct connection *connection_new(struct loop *loop, int fd, const struct connection_protocol *protocol, void *state);

/* Replaces the protocol, for example after detecting it, and passes the bytes already read to the new one. */
void connection_switch(struct connection *connection, const struct connection_protocol *protocol, void *state,
                       struct bytes already_read);

/* For transports. CONNECTION_FREE also schedules a flush and reads any input that the transport has buffered. */
void connection_hold(struct connection *connection, enum connection_hold hold);

void connection_flush(struct connection *connection); /* schedules `produce` for the end of this iteration */
/* Call it from `produce` if output remains. `produce` is then called again in the next event loop iteration. */
void connection_flush_more(struct connection *connection);
/* Returns true while output waits for the socket. `produce` is not called until that output is sent. */
bool connection_blocked(const struct connection *connection);

/* Flushes this connection before the others in each iteration, and limits TCP's retransmission backoff. The kernel
 * aborts the connection if sent data stays unacknowledged for give_up_ms. */
void connection_urgent(struct connection *connection, unsigned give_up_ms);

void connection_read_pause(struct connection *connection);
void connection_read_resume(struct connection *connection);

/* Closes immediately and discards unsent output. on_close runs before the function returns. The struct stays valid
 * until the end of the event loop iteration. A second call has no effect. */
void connection_close(struct connection *connection);
/* Sends all remaining output, calls on_close and shuts down the writing side. The socket is closed when the peer closes
 * its side or half a second later, so that a peer that is still sending gets the response instead of a reset. */
void connection_close_when_drained(struct connection *connection);
/* Like connection_close_when_drained, for a transport that has sent everything: on_close runs before it returns. */
void connection_linger(struct connection *connection);

#endif
