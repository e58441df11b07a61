/* The client side of HTTP CONNECT. */
#include "base/net/http/tunnel.h"
#include "base/net/address.h"
#include "base/net/http/http1_parse.h"
#include <errno.h>
#include <stdio.h>

/* Stops the tunnel's timer and polling, and returns the descriptor, which stays open. */
static int release(struct tunnel *t)
{
    int fd = t->fd.fd;
    loop_timer_stop(t->loop, &t->timer);
    loop_fd_watch(t->loop, &t->fd, 0);
    buffer_free(&t->answer);
    t->loop = NULL;
    return fd;
}

static void fail(struct tunnel *t, const char *why)
{
    struct loop *loop = t->loop;
    snprintf(t->failure, sizeof t->failure, "proxy: %s", why);
    release(t);
    loop_fd_close(loop, &t->fd);
    t->on_done(t, -1, t->failure);
}

static void on_timer(struct loop_timer *timer)
{
    fail(container_of(timer, struct tunnel, timer), "i/o timeout");
}

/* Checks the proxy's response, once its head is complete. */
static void check_response(struct tunnel *t, size_t head_len)
{
    struct arena arena = {0};
    struct http1_head head = {0};
    const char *reason = NULL;
    char why[128];
    int bad = http1_parse_response(bytes_of(t->answer.data, head_len), &arena, &head, &reason);
    size_t line = strcspn((const char *)t->answer.data, "\r\n");
    snprintf(why, sizeof why, "%.*s", (int)(line < 100 ? line : 100), (const char *)t->answer.data);
    arena_free(&arena);
    t->denied = bad == 0 && (head.status == 403 || head.status == 407);
    if (bad != 0 || head.status / 100 != 2) {
        fail(t, bad != 0 ? reason : why);
    } else if (t->answer.len > head_len) {
        fail(t, "unexpected data after the CONNECT response");
    } else {
        t->on_done(t, release(t), NULL);
    }
}

static void hear(struct tunnel *t)
{
    enum { CHUNK_BYTES = 4096 };
    ssize_t n = recv(t->fd.fd, buffer_reserve(&t->answer, CHUNK_BYTES), CHUNK_BYTES, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (n <= 0) {
        fail(t, n == 0 ? "EOF" : address_error(errno));
        return;
    }
    t->answer.len += (size_t)n;
    size_t head_len = http1_head_length(buffer_bytes(&t->answer));
    if (head_len > 0) {
        check_response(t, head_len);
    } else if (t->answer.len > HTTP1_HEAD_BYTES) {
        fail(t, "the CONNECT response is too long");
    }
}

static void on_event(struct loop_fd *fd, int events)
{
    struct tunnel *t = container_of(fd, struct tunnel, fd);
    (void)events;
    if (t->request.len == 0) {
        hear(t);
        return;
    }
    ssize_t n = send(t->fd.fd, t->request.data, t->request.len, MSG_NOSIGNAL);
    if (n < 0 && errno != EAGAIN && errno != EINTR) {
        fail(t, address_error(errno));
        return;
    }
    t->request = bytes_skip(t->request, n < 0 ? 0 : (size_t)n);
    if (t->request.len == 0) {
        loop_fd_watch(t->loop, &t->fd, LOOP_READABLE);
    }
}

void tunnel_start(struct tunnel *t, struct loop *loop, int fd, struct bytes request, uint64_t timeout_ms)
{
    t->loop = loop;
    t->fd = (struct loop_fd){.fd = fd, .on_event = on_event};
    t->timer.fire = on_timer;
    t->request = request;
    t->denied = false;
    loop_timer_set(loop, &t->timer, loop_now_ms(loop) + timeout_ms);
    loop_fd_watch(loop, &t->fd, LOOP_WRITABLE);
}

void tunnel_cancel(struct tunnel *t)
{
    if (t->loop != NULL) {
        struct loop *loop = t->loop;
        release(t);
        loop_fd_close(loop, &t->fd);
    }
}
