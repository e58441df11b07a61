/* Makes etcd's Go client (clientv3, which kube-apiserver and etcdctl use) send a refused write to another member.
 *
 * That client repeats a read after any Unavailable status, but a write only if the status says that no connection was
 * available. So a write that this member refused without proposing it gets that text. The client then tries its next
 * endpoint. A client without another endpoint repeats the call here, about every 25 ms and at most 100 times. Such a
 * series is recognized, and ends with the text that names the cause. All other clients get that text immediately.
 *
 * Thread: event loop only. */
#ifndef GRPC_REDIRECT_H
#define GRPC_REDIRECT_H

#include "grpc/call.h"

#define REDIRECT_TEXT "there is no connection available"

/* The calls that were refused recently. Zero-initialize it. */
struct redirects {
    struct redirect {
        uint32_t digest; /* CRC-32C of the client's address and the request */
        uint32_t count;
        uint64_t deadline_ms, last_ms;
    } slots[256];
};

/* The status text for a call that fails with an error for which error_is_refusal is true. */
const char *redirect_text(struct redirects *redirects, const struct call *call, int error);

#endif
