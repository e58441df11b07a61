/* Opens a tunnel through an HTTP proxy with CONNECT (RFC 9110, section 9.3.6). The tunneled protocol, such as TLS,
 * starts once the tunnel is established.
 *
 * Thread: event loop only. */
#ifndef BASE_NET_HTTP_TUNNEL_H
#define BASE_NET_HTTP_TUNNEL_H

#include "base/arena.h"
#include "base/net/loop.h"

/* Zero it, and set on_done and owner before the first tunnel_start. */
struct tunnel {
    struct loop *loop;
    struct loop_fd fd;
    struct loop_timer timer;
    struct bytes request; /* the part of the CONNECT request that is not sent yet */
    struct buffer answer;
    char failure[256];
    bool denied; /* the proxy responded with 403 or 407 */
    /* Called in a later event loop iteration than tunnel_start. If fd >= 0, the tunnel is established and the owner has
     * the socket again. Otherwise the socket is closed, and `failure` says why. */
    void (*on_done)(struct tunnel *tunnel, int fd, const char *failure);
    void *owner;
};

/* `fd` is connected to the proxy. `request` is the whole CONNECT request, and must stay valid until on_done. */
void tunnel_start(struct tunnel *tunnel, struct loop *loop, int fd, struct bytes request, uint64_t timeout_ms);
void tunnel_cancel(struct tunnel *tunnel); /* on_done is not called; no effect if not running */

#endif
