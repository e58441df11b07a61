/* Opens an outgoing connection without blocking the event loop. */
#include "base/net/dial.h"
#include "base/bytes.h"
#include "base/net/lookup.h"
#include "base/os/clock.h"
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define HEAD_START_MS 250

static void end_lookup(struct dial *d)
{
    if (d->lookup != NULL) {
        loop_fd_close(d->loop, &d->resolved);
        lookup_release(d->lookup);
        d->lookup = NULL;
    }
}

static void stop(struct dial *d)
{
    loop_timer_stop(d->loop, &d->timer);
    loop_timer_stop(d->loop, &d->head_start);
    end_lookup(d);
    for (size_t i = 0; i < d->next; i++) {
        if (d->attempts[i].fd.fd >= 0) {
            loop_fd_close(d->loop, &d->attempts[i].fd);
        }
    }
    d->count = d->next = 0;
}

/* --- failing ------------------------------------------------------------------------------------------------------ */

static void on_timer(struct loop_timer *timer)
{
    struct dial *d = container_of(timer, struct dial, timer);
    char failure[sizeof d->failure]; /* a copy, because on_done may start another dial */
    if (d->failure[0] == 0) {
        snprintf(failure, sizeof failure, "dial %s: i/o timeout", d->where);
    } else {
        memcpy(failure, d->failure, sizeof failure);
    }
    stop(d);
    d->on_done(d, -1, failure);
}

static void note_failure(struct dial *d, const struct dial_attempt *attempt, int error)
{
    char where[sizeof d->where];
    if (d->failure[0] != 0) {
        return;
    }
    snprintf(where, sizeof where, "%s", d->where);
    if (attempt->address.any.sa_family != AF_UNIX) {
        char address[128];
        address_format(&attempt->address, address, sizeof address);
        snprintf(where, sizeof where, "tcp %s", address);
    }
    d->failure_kind = error == ECONNREFUSED || error == ENOENT ? NET_FAILURE_NOT_LISTENING : NET_FAILURE_NO_RESPONSE;
    snprintf(d->failure, sizeof d->failure, "dial %s: connect: %s", where, address_error(error));
}

/* Reports the failure from the timer, so that on_done is never called from inside dial_start. */
static void fail_soon(struct dial *d)
{
    loop_timer_set(d->loop, &d->timer, 0);
    loop_again(d->loop);
}

static void fail_lookup(struct dial *d, const char *host, const char *why)
{
    snprintf(d->failure, sizeof d->failure, "dial tcp: lookup %.200s: %s", host, why);
    d->failure_kind = NET_FAILURE_LOOKUP;
    fail_soon(d);
}

/* --- connecting --------------------------------------------------------------------------------------------------- */

/* Binds to loop->dial_from. If its address family differs from the target's, the kernel picks the source. */
static bool bind_source(const struct dial *d, const struct dial_attempt *a)
{
    const struct address *from = d->loop->dial_from;
    return from == NULL || from->any.sa_family != a->address.any.sa_family ||
           bind(a->fd.fd, &from->any, from->len) == 0;
}

static bool begin_attempt(struct dial *d, struct dial_attempt *a)
{
    a->fd.fd = socket(a->address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int on = 1;
    if (a->fd.fd >= 0 && a->address.any.sa_family != AF_UNIX) {
        setsockopt(a->fd.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        setsockopt(a->fd.fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    }
    if (a->fd.fd >= 0 && bind_source(d, a) &&
        (connect(a->fd.fd, &a->address.any, a->address.len) == 0 || errno == EINPROGRESS || errno == EINTR)) {
        loop_fd_watch(d->loop, &a->fd, LOOP_WRITABLE);
        return true;
    }
    note_failure(d, a, errno);
    if (a->fd.fd >= 0) {
        loop_fd_close(d->loop, &a->fd);
    }
    return false;
}

static bool any_under_way(const struct dial *d)
{
    for (size_t i = 0; i < d->next; i++) {
        if (d->attempts[i].fd.fd >= 0) {
            return true;
        }
    }
    return false;
}

/* Starts the next usable address. The one after it starts when the head start expires. */
static void go_on(struct dial *d)
{
    bool begun = false;
    loop_timer_stop(d->loop, &d->head_start);
    while (!begun && d->next < d->count) {
        begun = begin_attempt(d, &d->attempts[d->next++]);
    }
    if (d->next < d->count) {
        loop_timer_set(d->loop, &d->head_start, clock_monotonic_ns() / 1000000 + HEAD_START_MS);
    } else if (!any_under_way(d)) {
        fail_soon(d);
    }
}

static void on_head_start(struct loop_timer *timer)
{
    go_on(container_of(timer, struct dial, head_start));
}

static void on_writable(struct loop_fd *polled, int events)
{
    struct dial_attempt *a = container_of(polled, struct dial_attempt, fd);
    struct dial *d = a->dial;
    int error = 0;
    socklen_t size = sizeof error;
    (void)events;
    if (getsockopt(a->fd.fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) {
        error = errno;
    }
    if (error != 0) {
        note_failure(d, a, error);
        loop_fd_close(d->loop, &a->fd);
        go_on(d);
        return;
    }
    int fd = a->fd.fd;
    loop_fd_watch(d->loop, &a->fd, 0);
    a->fd.fd = -1; /* ownership passes to on_done */
    stop(d);
    d->on_done(d, fd, NULL);
}

/* Starts connecting, once the addresses are known. */
static void begin_connect(struct dial *d)
{
    for (size_t i = 0; i < d->count; i++) {
        d->attempts[i].fd = (struct loop_fd){.fd = -1, .on_event = on_writable};
        d->attempts[i].dial = d;
    }
    if (d->attempts[0].address.any.sa_family != AF_UNIX) {
        char address[128];
        address_format(&d->attempts[0].address, address, sizeof address);
        snprintf(d->where, sizeof d->where, "tcp %s", address);
    }
    go_on(d);
}

/* --- names -------------------------------------------------------------------------------------------------------- */

/* Orders the addresses with IPv4 first, as in address_resolve, and then alternates between the families. */
static void take_addresses(struct dial *d, const struct addrinfo *found)
{
    const struct addrinfo *next[2] = {found, found}; /* cursors for IPv4 and for other families */
    bool others = false;
    while (d->count < DIAL_ADDRESSES && (next[0] != NULL || next[1] != NULL)) {
        const struct addrinfo **at = &next[others];
        while (*at != NULL && ((*at)->ai_family != AF_INET) != others) {
            *at = (*at)->ai_next;
        }
        if (*at != NULL) {
            struct address *address = &d->attempts[d->count++].address;
            *address = (struct address){.len = (*at)->ai_addrlen};
            memcpy(&address->storage, (*at)->ai_addr, (*at)->ai_addrlen);
            *at = (*at)->ai_next;
        }
        others = !others;
    }
}

static void on_resolved(struct loop_fd *polled, int events)
{
    struct dial *d = container_of(polled, struct dial, resolved);
    const struct addrinfo *found;
    (void)events;
    int status = lookup_result(d->lookup, &found);
    take_addresses(d, found);
    end_lookup(d);
    if (status != 0) {
        fail_lookup(d, d->host, status == EAI_AGAIN ? "temporary failure in name resolution" : "no such host");
    } else {
        begin_connect(d);
    }
}

static void begin_lookup(struct dial *d, const char *host, int port)
{
    snprintf(d->host, sizeof d->host, "%s", host);
    struct lookup *lookup = lookup_start(host, port);
    int fd = lookup == NULL ? -1 : fcntl(lookup_fd(lookup), F_DUPFD_CLOEXEC, 0);
    if (fd < 0) {
        fail_lookup(d, host, address_error(errno));
        if (lookup != NULL) {
            lookup_release(lookup);
        }
        return;
    }
    d->lookup = lookup;
    d->resolved = (struct loop_fd){.fd = fd, .on_event = on_resolved};
    loop_fd_watch(d->loop, &d->resolved, LOOP_READABLE);
}

void dial_start(struct dial *d, struct loop *loop, const char *host, int port, uint64_t timeout_ms)
{
    d->loop = loop;
    d->lookup = NULL;
    d->count = d->next = 0;
    d->failure[0] = 0;
    d->failure_kind = NET_FAILURE_NO_RESPONSE;
    d->timer.fire = on_timer;
    d->head_start.fire = on_head_start;
    snprintf(d->where, sizeof d->where, port < 0 ? "unix %s" : "tcp %s:%d", host, port);
    loop_timer_set(loop, &d->timer, clock_monotonic_ns() / 1000000 + timeout_ms);
    if (address_literal(host, port, &d->attempts[0].address) == 0) {
        d->count = 1;
        begin_connect(d);
    } else if (port < 0) {
        fail_lookup(d, host, "no such host");
    } else {
        begin_lookup(d, host, port);
    }
}

void dial_cancel(struct dial *d)
{
    if (d->loop != NULL) {
        stop(d);
    }
}
