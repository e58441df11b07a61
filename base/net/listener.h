/* A listening socket: TCP (IPv4, IPv6) or Unix. It accepts in batches and sets TCP_NODELAY. It pauses while the
 * process is out of file descriptors, or the listener or its loop is at the connection limit. New connections then
 * wait in the kernel's backlog. This is logged once when it starts and once when no connection has had to wait for a
 * while.
 *
 * Thread: event loop only. */
#ifndef BASE_NET_LISTENER_H
#define BASE_NET_LISTENER_H

#include "base/net/connection.h"

struct tls;

struct listener {
    struct loop *loop;
    struct loop_fd fd;
    struct loop_later closing;
    struct loop_timer retry; /* after EMFILE, or at the loop's limit */
    struct list connections; /* of connection.node */
    size_t count, limit;     /* limit 0 = none; above it accepting pauses (etcd: RLIMIT_NOFILE - 150) */
    bool paused, closed, gone;
    bool starved;           /* the system had no descriptor for the last connection */
    struct loop_timer look; /* whether somebody waits, while there is no room */
    uint64_t told_ms;       /* since when, if the log was told; 0 = it was not */
    uint64_t waited_ms;     /* when somebody was last seen waiting */
    char address[128];      /* as bound: "127.0.0.1:2379"; the port is filled in when 0 was asked for */
    char *unlink_path;      /* Unix socket to remove on close */
    struct tls *tls;        /* what its connections speak; NULL = plain text. Set before the first one comes */
    /* A new connection: make the protocol. The connection has no protocol yet: call connection_switch. */
    void (*on_accept)(struct listener *listener, struct connection *connection);
    /* After listener_close, when the last of its connections is freed: the listener's memory may go. May be NULL. */
    void (*on_gone)(struct listener *listener);
    void *owner;
};

/* host: numeric address or name ("localhost", "" = all), port; or host = a path and port = -1 for a Unix socket.
 * Returns 0, or -errno with a text like Go's ("listen tcp 127.0.0.1:2379: bind: address already in use") in reason. */
int listener_open(struct listener *listener, struct loop *loop, const char *host, int port, char *reason,
                  size_t reason_size);
void listener_pause(struct listener *listener); /* stops accepting; the kernel's backlog still fills */
void listener_resume(struct listener *listener);
/* Closes the listening socket. Its connections live on; the owner closes them. */
void listener_close(struct listener *listener);

#endif
