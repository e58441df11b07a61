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
    struct loop_timer retry; /* resumes accepting after EMFILE or at the loop's connection limit */
    struct list connections; /* of connection.node */
    size_t count, limit;     /* accepting pauses at `limit`; 0 = none (etcd: RLIMIT_NOFILE - 150) */
    bool paused, closed, gone;
    bool starved;           /* the last accept failed for lack of descriptors or memory */
    struct loop_timer look; /* checks for waiting connections while the listener is at a limit */
    uint64_t logged_ms;     /* when the limit warning was logged; 0 = no warning is active */
    uint64_t waited_ms;     /* when a connection was last seen waiting */
    char address[128];      /* the bound address, "127.0.0.1:2379", with the real port if 0 was requested */
    char *unlink_path;      /* Unix socket to remove on close */
    struct tls *tls;        /* NULL = plaintext. Set it before the first connection arrives */
    /* Called for each new connection. It must give the connection a protocol with connection_switch. */
    void (*on_accept)(struct listener *listener, struct connection *connection);
    /* Called after listener_close, once the last connection is freed. It may free the listener. May be NULL. */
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
