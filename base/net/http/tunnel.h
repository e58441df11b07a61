/* Opens a tunnel through an HTTP proxy with CONNECT (RFC 9110, section 9.3.6). The tunneled protocol, such as TLS,
 * starts once the tunnel is established.
 *
 * Thread: event loop only. */
#ifndef BASE_NET_HTTP_TUNNEL_H
#define BASE_NET_HTTP_TUNNEL_H

#include "base/arena.h"
#include "base/net/loop.h"

/* Zeroed, then on_done and owner set, before the first start. */
struct tunnel {
    struct loop *loop;
    struct loop_fd fd;
    struct loop_timer timer;
    struct bytes request; /* what is not sent yet */
    struct buffer answer;
    char failure[256];
    bool denied; /* the proxy responded with 403 or 407 */
    /* fd >= 0: it stands, the owner's again. Otherwise the proxy's connection is closed, and failure says why. Comes in a
     * later turn than tunnel_start. */
    void (*on_done)(struct tunnel *tunnel, int fd, const char *failure);
    void *owner;
};

/* fd: connected to the proxy. request: "CONNECT host:port HTTP/1.1 …" with all of its lines; lives until on_done. */
void tunnel_start(struct tunnel *tunnel, struct loop *loop, int fd, struct bytes request, uint64_t timeout_ms);
void tunnel_cancel(struct tunnel *tunnel); /* on_done does not come; no effect when nothing is under way */

#endif
